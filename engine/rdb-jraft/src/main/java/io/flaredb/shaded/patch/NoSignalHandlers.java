package io.flaredb.shaded.patch;

import java.util.List;

/**
 * Replaces JRaft's {@code SignalHelper} so that JRaft installs no signal handler.
 *
 * <p>The original handles SIGUSR2 by writing diagnostic files to the working directory. On Linux
 * the JVM uses that signal to suspend threads, so Flight Recorder would record no samples.
 */
public final class NoSignalHandlers {
    private NoSignalHandlers() {}

    /** Returns false, which makes JRaft skip the installation. */
    public static boolean supportSignal() {
        return false;
    }

    /** Installs nothing and returns false. */
    public static boolean addSignal(String signalName, List<?> handlers) {
        return false;
    }
}

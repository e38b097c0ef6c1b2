package io.flaredb.cli.daemon;

import io.flaredb.cli.output.ExitCode;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stops a child process of {@code flaredb dev} when its parent exits. The child watches its stdin,
 * which is closed even if the parent is killed with SIGKILL.
 *
 * <p>A terminal sends SIGINT and SIGHUP to the whole process group. The children ignore both, so
 * that the parent can stop them in order.
 */
public final class ParentProcessMonitor {
    public static final String OPTION = "--stop-with-parent";

    private static final Logger LOG = LoggerFactory.getLogger(ParentProcessMonitor.class);

    private ParentProcessMonitor() {}

    public static void start(InputStream in) {
        ignore("INT");
        ignore("HUP");
        Thread.ofPlatform().name("parent-monitor").daemon().start(() -> exitOnEndOfInput(in));
    }

    /**
     * Uses {@code sun.misc.Signal}, because the JDK has no supported API for ignoring a signal.
     * Reflection avoids a compiler warning that cannot be suppressed.
     */
    private static void ignore(String signal) {
        try {
            Class<?> type = Class.forName("sun.misc.Signal");
            Class<?> handler = Class.forName("sun.misc.SignalHandler");
            type.getMethod("handle", type, handler)
                    .invoke(
                            null,
                            type.getConstructor(String.class).newInstance(signal),
                            handler.getField("SIG_IGN").get(null));
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("cannot ignore SIG" + signal, e);
        }
    }

    private static void exitOnEndOfInput(InputStream in) {
        try {
            in.transferTo(OutputStream.nullOutputStream()); // only the end of the stream matters
        } catch (IOException e) {
            LOG.debug("cannot read stdin; treating it as closed", e);
        }
        // Runs the shutdown hook, so the shutdown is graceful, as on SIGTERM.
        System.exit(ExitCode.OK.number());
    }
}

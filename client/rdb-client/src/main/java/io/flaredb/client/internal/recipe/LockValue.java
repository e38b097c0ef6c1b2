package io.flaredb.client.internal.recipe;

import io.flaredb.bytes.Bytes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.UUID;

/**
 * Creates the values of lock keys: {@code lock UUID PID@HOST}. They tell operators which process
 * holds a lock or waits for it.
 */
public final class LockValue {
    private static final String PROCESS = ProcessHandle.current().pid() + "@" + hostName();

    private LockValue() {}

    /** Returns a value that no other key has. */
    static Bytes next() {
        return next(PROCESS);
    }

    /** The same for a lock that another process will hold. */
    public static Bytes next(String process) {
        return Bytes.utf8("lock " + UUID.randomUUID() + " " + process);
    }

    /** Avoids {@code InetAddress.getLocalHost}, whose DNS lookup could block the client's locks. */
    private static String hostName() {
        try {
            return Files.readAllLines(Path.of("/proc/sys/kernel/hostname")).get(0);
        } catch (IOException | RuntimeException notLinux) {
            Map<String, String> variables = System.getenv();
            return variables.getOrDefault(
                    "HOSTNAME", variables.getOrDefault("COMPUTERNAME", "unknown"));
        }
    }
}

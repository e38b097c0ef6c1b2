package io.flaredb.it.process;

import io.flaredb.testlog.PortAllocator;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The launch settings of a PD or server, which stay the same across restarts.
 *
 * @param data the data directory
 * @param address the listen address, as {@code host:port}
 * @param commandPrefix a wrapper command, such as one that enters a network namespace; it must
 *     {@code exec} its arguments so that signals reach the FlareDB process
 * @param environment additional environment variables
 */
public record NodeSpec(
        Path data, String address, List<String> commandPrefix, Map<String, String> environment) {
    /** The environment variable for JVM options. If an option is repeated, the last one wins. */
    public static final String JAVA_OPTS = "FLAREDB_JAVA_OPTS";

    /** The variables whose values are appended rather than replaced, and their separators. */
    private static final Map<String, String> LIST_SEPARATORS =
            Map.of("LD_PRELOAD", ":", JAVA_OPTS, " ");

    /** Limits the heap, because several JVMs share the machine. */
    private static final Map<String, String> DEFAULT_ENVIRONMENT =
            Map.of(JAVA_OPTS, "-Xmx512m", "FLAREDB_LOG_LEVEL", "info");

    public NodeSpec {
        commandPrefix = List.copyOf(commandPrefix);
        environment = Map.copyOf(environment);
    }

    /** Returns default settings with a free loopback port. */
    public static NodeSpec local(Path data) {
        return new NodeSpec(data, PortAllocator.address(), List.of(), DEFAULT_ENVIRONMENT);
    }

    /** Returns default settings with the given address and command prefix. */
    public static NodeSpec at(Path data, String address, List<String> commandPrefix) {
        return new NodeSpec(data, address, commandPrefix, DEFAULT_ENVIRONMENT);
    }

    /**
     * Returns a copy with additional environment variables. {@code LD_PRELOAD} and JVM options are
     * appended to their existing values; other variables are replaced.
     */
    public NodeSpec with(Map<String, String> additional) {
        Map<String, String> all = new HashMap<>(environment);
        additional.forEach((name, value) -> {
            if (LIST_SEPARATORS.containsKey(name)) {
                all.merge(name, value, (old, added) -> old + LIST_SEPARATORS.get(name) + added);
            } else {
                all.put(name, value);
            }
        });
        return new NodeSpec(data, address, commandPrefix, all);
    }

    /**
     * Starts {@code flaredb} with these settings.
     *
     * @param arguments the arguments, without the address and data directory
     */
    public FlareProcess start(List<String> arguments) {
        return start(Installation.root(), arguments);
    }

    /** Like {@link #start(List)}, for the build in any source tree. */
    FlareProcess start(Path tree, List<String> arguments) {
        List<String> command = new ArrayList<>(commandPrefix);
        command.addAll(Installation.flaredb(tree, arguments.toArray(String[]::new)));
        command.addAll(List.of("--addr", address, "--data-dir", data.toString()));
        if (!address.startsWith("127.")
                && command.stream().noneMatch(word -> word.startsWith("--tls-"))) {
            command.add("--insecure");
        }
        return FlareProcess.start(command, environment);
    }
}

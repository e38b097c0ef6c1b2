package io.flaredb.compare.system;

import io.flaredb.compare.load.LoadArguments;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Starts Redis with an append-only file that is synced before each response. All other settings are
 * the defaults.
 */
final class RedisSystem implements ComparedSystem {
    private final Installation installation;
    private final String name;
    private final String driver;

    private RedisSystem(Installation installation, String name, String driver) {
        this.installation = installation;
        this.name = name;
        this.driver = driver;
    }

    /** Returns Redis with the default client settings. */
    static RedisSystem plain(Installation installation) {
        return new RedisSystem(installation, "redis", "RedisTarget");
    }

    /** Returns Redis with a client that batches commands into fewer socket writes. */
    static RedisSystem merged(Installation installation) {
        return new RedisSystem(installation, "redis-merged", "RedisMergedLoad");
    }

    @Override
    public String name() {
        return name;
    }

    @Override
    public Optional<String> skipReason(int nodes) {
        if (nodes > 1) {
            return Optional.of("Redis acknowledges writes before they are replicated");
        }
        return installation.redis() == null
                ? Optional.of("redis-server is not installed and could not be downloaded")
                : Optional.empty();
    }

    @Override
    public Optional<String> version() {
        @Nullable Path program = installation.redis();
        return program == null
                ? Optional.empty()
                : ProgramVersion.of(List.of(program.toString(), "--version"), Map.of());
    }

    @Override
    public List<String> start(Path directory, int nodes, ProcessGroup processes)
            throws IOException {
        @Nullable Path program = installation.redis();
        if (program == null) {
            throw new IllegalStateException("redis-server is not installed");
        }
        int port = LoopbackPorts.free();
        List<String> command =
                List.of(
                        program.toString(),
                        "--port",
                        Integer.toString(port),
                        "--bind",
                        "127.0.0.1",
                        "--dir",
                        directory.toString(),
                        "--appendonly",
                        "yes",
                        "--appendfsync",
                        "always");
        LoopbackPorts.awaitListening(port, processes.start("redis", command, Map.of()));
        return List.of(LoopbackPorts.address(port));
    }

    @Override
    public List<String> client(Path directory, LoadArguments load) {
        return installation.driver(driver, load.toArguments());
    }
}

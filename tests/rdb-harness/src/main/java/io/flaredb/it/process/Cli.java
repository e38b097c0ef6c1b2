package io.flaredb.it.process;

import io.flaredb.it.process.FlareProcess.ProcessResult;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** Runs {@code flaredb} client commands against one PD, each in a separate process. */
public record Cli(String pdAddress) {
    /** Runs {@code flaredb} with the given arguments and waits for it to exit. */
    public ProcessResult run(String... arguments) {
        return start(arguments).awaitExit();
    }

    /** Starts {@code flaredb} with the given arguments and returns without waiting. */
    public FlareProcess start(String... arguments) {
        List<String> command = new ArrayList<>(Installation.flaredb(arguments));
        return FlareProcess.start(command, Map.of("FLAREDB_ENDPOINTS", pdAddress));
    }
}

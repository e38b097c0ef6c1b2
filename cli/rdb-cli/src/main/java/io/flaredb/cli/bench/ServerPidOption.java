package io.flaredb.cli.bench;

import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Option;

/**
 * The {@code --server-pid} option, which names the processes whose CPU time a benchmark reports.
 */
public final class ServerPidOption {
    @Option(
            names = "--server-pid",
            paramLabel = "PID",
            split = ",",
            description =
                    "Also measure the CPU time of these comma-separated server processes, which"
                            + " must run on this machine.")
    private List<Long> pids = new ArrayList<>();

    /**
     * Returns the processes; empty if the option was not given.
     *
     * @throws CommandException if the CPU time of a process cannot be read
     */
    public List<ProcessHandle> processes() {
        return pids.stream().distinct().map(ServerPidOption::process).toList();
    }

    private static ProcessHandle process(long pid) {
        return ProcessHandle.of(pid)
                .filter(process -> process.info().totalCpuDuration().isPresent())
                .orElseThrow(() ->
                        new CommandException(
                                ExitCode.USAGE,
                                "cannot read the CPU time of process %d; it must run on this machine"
                                        .formatted(pid)));
    }
}

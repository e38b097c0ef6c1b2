package io.flaredb.cli.bench;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.Converters;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.client.FlareDb;
import io.flaredb.client.lease.Lease;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code flaredb bench leases}, which measures the cost of keeping leases alive. */
@Command(
        name = "leases",
        description =
                "Keep leases alive, and measure the CPU time that this takes. Exits with 1 if a"
                        + " lease is lost. The leases expire afterwards.")
final class BenchLeasesCommand extends ClientCommand {
    @Option(
            names = "--leases",
            paramLabel = "N",
            defaultValue = "10000",
            converter = BenchConverters.Leases.class,
            description = "Number of leases. Default: 10000.")
    private int count;

    @Option(
            names = "--ttl",
            paramLabel = "DURATION",
            defaultValue = "10s",
            converter = Converters.Durations.class,
            description = "TTL of each lease. Default: 10s.")
    private Duration ttl = Duration.ZERO;

    @Option(
            names = "--seconds",
            paramLabel = "N",
            defaultValue = "30",
            converter = BenchConverters.Seconds.class,
            description = "Measurement time in seconds, from 1 to 86400. Default: 30.")
    private int seconds;

    @Option(
            names = "--warm-up",
            paramLabel = "DURATION",
            defaultValue = "30s",
            converter = Converters.Durations.class,
            description = "Time between the last grant and the measurement. Default: 30s.")
    private Duration warmUp = Duration.ZERO;

    @Option(
            names = "--server-pid",
            paramLabel = "PID",
            split = ",",
            description = "Also measure these server processes, which must run on this machine.")
    private List<Long> serverPids = new ArrayList<>();

    /** CPU use is in percent of one core. The servers' figure is absent without their PIDs. */
    record ResultJson(
            int leases, long lost, double clientCpuPercent, @Nullable Double serverCpuPercent) {}

    @Override
    protected ExitCode run(FlareDb db, Output output) {
        List<Long> ownPid = List.of(ProcessHandle.current().pid());
        cpuNanos(serverPids); // rejects an unknown PID before the first grant
        List<Lease> leases = Collections.synchronizedList(new ArrayList<>());
        BenchRequests.runAll(count, _ -> db.leases().async().grant(ttl).thenAccept(leases::add));
        BenchRequests.sleep(warmUp);
        long start = System.nanoTime();
        long clientBefore = cpuNanos(ownPid);
        long serversBefore = cpuNanos(serverPids);
        BenchRequests.sleep(Duration.ofSeconds(seconds));
        double onePercent = (System.nanoTime() - start) / 100.0;
        double client = (cpuNanos(ownPid) - clientBefore) / onePercent;
        double servers = (cpuNanos(serverPids) - serversBefore) / onePercent;
        long lost = leases.stream().filter(lease -> !lease.isValid()).count();
        if (output.isJson()) {
            output.json(new ResultJson(count, lost, client, serverPids.isEmpty() ? null : servers));
        } else {
            output.line(count + " leases, " + lost + " lost");
            output.line(cpuLine("client", client));
            if (!serverPids.isEmpty()) {
                output.line(cpuLine("servers", servers));
            }
        }
        return lost == 0 ? ExitCode.OK : ExitCode.FAILED;
    }

    private static String cpuLine(String subject, double percent) {
        return String.format(Locale.ROOT, "%s: %.1f%% of a CPU core", subject, percent);
    }

    private static long cpuNanos(List<Long> pids) {
        long sum = 0;
        for (long pid : pids) {
            sum +=
                    ProcessHandle.of(pid)
                            .flatMap(process -> process.info().totalCpuDuration())
                            .orElseThrow(() ->
                                    new CommandException(
                                            ExitCode.FAILED,
                                            "cannot read the CPU time of process %d; it must run on this machine"
                                                    .formatted(pid)))
                            .toNanos();
        }
        return sum;
    }
}

package io.flaredb.compare.feature;

import io.flaredb.bench.CpuTime;
import io.flaredb.bench.load.RequestWindow;
import io.flaredb.bench.load.Sleeper;
import io.flaredb.cli.bench.ServerPidOption;
import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.ClientCommand;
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
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Implements {@code bench-feature.sh leases}, which measures the cost of keeping leases alive. */
@Command(
        name = "leases",
        description =
                "Keep leases alive, and measure the CPU time that this takes. Exits with 1 if a"
                        + " lease is lost. The leases expire afterwards.")
final class BenchLeasesCommand extends ClientCommand {
    @AtMost(1_000_000)
    @Option(names = "--leases", description = "Number of leases. Default: 10000.")
    private int count = 10_000;

    @Option(
            names = "--ttl",
            paramLabel = "DURATION",
            description = "TTL of each lease. Default: 10s.")
    private Duration ttl = Duration.ofSeconds(10);

    @AtMost(86_400)
    @Option(
            names = "--seconds",
            description = "Measurement time in seconds, from 1 to 86400. Default: 30.")
    private int seconds = 30;

    @Option(
            names = "--warm-up",
            paramLabel = "DURATION",
            description = "Time between the last grant and the measurement. Default: 30s.")
    private Duration warmUp = Duration.ofSeconds(30);

    @Mixin private ServerPidOption serverPids;

    /** CPU use is in percent of one core. The servers' figure is absent without their PIDs. */
    record ResultJson(
            int leases,
            long lost,
            @Nullable Double clientCpuPercent,
            @Nullable Double serverCpuPercent) {}

    @Override
    protected ExitCode run(FlareDb db, Output output) throws InterruptedException {
        List<ProcessHandle> processes = serverPids.processes();
        List<Lease> leases = Collections.synchronizedList(new ArrayList<>());
        RequestWindow.SMALL_REQUESTS.send(
                count, _ -> db.leases().async().grant(ttl).thenAccept(leases::add));
        Sleeper.sleep(warmUp);
        long start = System.nanoTime();
        CpuTime before = CpuTime.read(processes);
        Sleeper.sleep(Duration.ofSeconds(seconds));
        double onePercent = (System.nanoTime() - start) / 100.0;
        CpuTime cpu = CpuTime.read(processes).since(before);
        Double client = cpu.client() == null ? null : cpu.client().toNanos() / onePercent;
        Double servers = cpu.servers() == null ? null : cpu.servers().toNanos() / onePercent;
        long lost = leases.stream().filter(lease -> !lease.isValid()).count();
        if (output.isJson()) {
            output.json(new ResultJson(count, lost, client, servers));
        } else {
            output.line(count + " leases, " + lost + " lost");
            output.line(cpuLine("client", client));
            if (!processes.isEmpty()) {
                output.line(cpuLine("servers", servers));
            }
        }
        return lost == 0 ? ExitCode.OK : ExitCode.FAILED;
    }

    private static String cpuLine(String subject, @Nullable Double percent) {
        return percent == null
                ? subject + ": CPU time unknown"
                : String.format(Locale.ROOT, "%s: %.1f%% of a CPU core", subject, percent);
    }
}

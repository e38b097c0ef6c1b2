package io.flaredb.compare.baseline;

import io.flaredb.bench.DataSet;
import io.flaredb.bench.FlareDbTarget;
import io.flaredb.bench.LoadOptions;
import io.flaredb.bench.LoadResult;
import io.flaredb.bench.ProgressListener;
import io.flaredb.bench.WarmUp;
import io.flaredb.bench.Workload;
import io.flaredb.bench.load.LoadRunner;
import io.flaredb.bytes.Bytes;
import io.flaredb.cli.Main;
import io.flaredb.cli.bench.BenchLoadOptions;
import io.flaredb.cli.bench.BenchProgress;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.InterruptOnShutdown;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.client.FlareDb;
import io.flaredb.compare.baseline.BaselineRunner.Measured;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/**
 * Implements {@code scripts/bench-baselines.sh}, which measures the components that bound FlareDB's
 * performance.
 */
@Command(
        name = "bench-baselines.sh",
        description =
                "Measure this machine's disk, RocksDB and gRPC without FlareDB. With --cluster,"
                        + " also measure the cluster as a percentage of each baseline. Exits with 1 if"
                        + " a load has failed operations or no successful ones.")
public final class BaselinesCommand extends ClientCommand implements CliEnvironment.Provider {
    private static final int CONTENDED_KEYS = 16;
    private static final int KEYS = 10_000; // few, so that loading is quick
    private static final int MAX_DATA_BYTES = 256 << 20; // limits the keys for large values

    @Spec private CommandSpec spec;

    @Mixin private BenchLoadOptions load;

    @Option(
            names = "--dir",
            paramLabel = "DIR",
            defaultValue = ".",
            description =
                    "Parent of the temporary directory to write to. Choose the disk that the stores"
                            + " use. Default: the current directory.")
    private Path dir;

    @Option(names = "--cluster", description = "Also measure the cluster with the same loads.")
    private boolean cluster;

    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            description = "Show this help.")
    @SuppressWarnings("UnusedVariable") // read by picocli
    private boolean help;

    private final CliEnvironment environment = CliEnvironment.ofProcess();

    /** Runs the command and exits the JVM with its {@link ExitCode}. */
    public static void main(String[] args) {
        BaselinesCommand command = new BaselinesCommand();
        System.exit(Main.execute(() -> new CommandLine(command), command.environment, args));
    }

    @Override
    public CliEnvironment environment() {
        return environment;
    }

    @Override
    protected Executor executor() {
        return Runnable::run; // a thread handoff would inflate the measured latency
    }

    @Override
    protected ExitCode run(FlareDb db, Output output) {
        WarmUp warmUp = load.warmUp();
        if (!Files.isDirectory(dir)) {
            throw new ParameterException(
                    spec.commandLine(), "--dir: no such directory: " + dir.toAbsolutePath());
        }
        int keys = Math.max(Math.min(KEYS, MAX_DATA_BYTES / load.valueBytes()), load.maxInFlight());
        DataSet set = new DataSet(keys, CONTENDED_KEYS, load.valueBytes(), 1);
        if (cluster) {
            db.raw().get(Bytes.utf8("bench-0000000000")); // fail fast if the cluster is down
        }
        List<Measured> baselines = new ArrayList<>();
        List<LoadResult> clusterResults = new ArrayList<>();
        try (var ignored = InterruptOnShutdown.ofThisThread()) {
            try {
                measure(db, set, warmUp, baselines, clusterResults);
            } finally {
                // Report the completed loads even if a later one fails.
                report(new BaselinesReport(baselines, clusterResults), output);
            }
        } catch (IOException e) {
            throw cannotMeasure(e);
        } catch (UncheckedIOException e) {
            throw cannotMeasure(Objects.requireNonNull(e.getCause()));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CommandException(ExitCode.FAILED, "interrupted");
        }
        BenchProgress.requireSuccess(
                Stream.concat(baselines.stream().map(Measured::result), clusterResults.stream())
                        .toList());
        return ExitCode.OK;
    }

    private CommandException cannotMeasure(IOException cause) {
        return new CommandException(ExitCode.FAILED, "cannot measure in " + dir + ": " + cause);
    }

    private void measure(
            FlareDb db,
            DataSet set,
            WarmUp warmUp,
            List<Measured> baselines,
            List<LoadResult> clusterResults)
            throws IOException, InterruptedException {
        BaselineRunner.measure(
                dir,
                set,
                load.inFlight(),
                warmUp,
                load.duration(),
                new BaselineRunner.Listener() {
                    @Override
                    public ProgressListener progress(Baseline baseline) {
                        return load.progress(environment, prefix(baseline));
                    }

                    @Override
                    public void measured(Measured each) {
                        BenchProgress.warnIfUnreliable(
                                environment.err(), prefix(each.baseline()), each.result());
                        baselines.add(each);
                    }

                    private static String prefix(Baseline baseline) {
                        return baseline.title() + ": ";
                    }
                });
        if (!cluster) {
            return;
        }
        Set<Workload> workloads = EnumSet.noneOf(Workload.class);
        for (Baseline baseline : Baseline.values()) {
            workloads.addAll(baseline.bounds());
        }
        LoadRunner runner = new LoadRunner(new FlareDbTarget(db), set);
        ProgressListener progress = load.progress(environment, "");
        for (Workload workload : workloads) {
            for (int inFlight : load.inFlight()) {
                LoadOptions each = new LoadOptions(workload, inFlight, 0, warmUp, load.duration());
                LoadResult result = runner.run(each, progress);
                BenchProgress.warnIfUnreliable(environment.err(), "", result);
                clusterResults.add(result);
            }
        }
    }

    private static void report(BaselinesReport report, Output output) {
        if (report.baselines().isEmpty()) {
            return;
        }
        if (output.isJson()) {
            output.json(report.json());
        } else {
            report.table().lines().forEach(output::line);
        }
        output.finish();
    }
}

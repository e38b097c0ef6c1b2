package io.flaredb.cli.bench;

import io.flaredb.bench.DataSet;
import io.flaredb.bench.FlareDbTarget;
import io.flaredb.bench.LoadOptions;
import io.flaredb.bench.LoadResult;
import io.flaredb.bench.ProgressListener;
import io.flaredb.bench.Target;
import io.flaredb.bench.WarmUp;
import io.flaredb.bench.Workload;
import io.flaredb.bench.load.LoadRunner;
import io.flaredb.bench.report.JsonReport;
import io.flaredb.bench.report.Machine;
import io.flaredb.bench.report.Report;
import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.InterruptOnShutdown;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.UsageException;
import io.flaredb.client.FlareDb;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** Implements {@code flaredb bench run}, which generates load on a cluster. */
@Command(
        name = "run",
        description =
                "Run each workload against the cluster at each concurrency level. Writes keys with"
                        + " the prefixes \"bench-\" and \"contended-\". Exits with 1 if a load has"
                        + " failed operations or no successful ones.")
final class BenchRunCommand extends ClientCommand {
    private static final long SEED = 1;

    @Spec private CommandSpec spec;

    @Option(
            names = "--workload",
            paramLabel = "NAME",
            split = ",",
            defaultValue = "put,get,cas",
            description =
                    "Comma-separated workloads: put, get, get-stale, cas, cas-contended, scan,"
                            + " mixed, tso, watch-latency, watch-fanout, lock or transfer. Default: put,get,cas.")
    private List<Workload> workloads = new ArrayList<>();

    @Mixin private BenchLoadOptions load;

    @AtMost(10_000)
    @Option(
            names = "--clients",
            description =
                    "Number of clients that share the operations in flight, from 1 to 10000. Each"
                            + " has its own connections and session. With several clients, --in-flight"
                            + " defaults to one operation per client. Default: 1.")
    private int clients = 1;

    @Mixin private ServerPidOption serverPids;

    @AtMost(10_000_000)
    @Option(
            names = "--rate",
            description =
                    "Start this many operations per second (open loop), and measure latency from"
                            + " each scheduled start. Default: start an operation when another"
                            + " completes (closed loop).")
    private @Nullable Integer rate;

    @AtMost(100_000_000)
    @Option(
            names = "--keys",
            description =
                    "Number of keys, up to 100000000. Default: 100000, or fewer if their values"
                            + " would exceed 1 GiB.")
    private @Nullable Integer keys;

    @AtMost(999_999)
    @Option(
            names = "--contended-keys",
            description = "Number of keys for cas-contended, up to 999999. Default: 16.")
    private int contendedKeys = 16;

    @AtMost(100_000)
    @Option(
            names = "--watchers",
            description =
                    "Number of watchers for watch-fanout, up to 100000. Each operation delivers one"
                            + " event to every watcher. Default: 1000.")
    private int watchers = DataSet.DEFAULT_WATCHERS;

    @AtMost(100)
    @Option(
            names = "--runs",
            description =
                    "Number of rounds over all loads, from 1 to 100. The table shows the median."
                            + " Default: 1.")
    private int runs = 1;

    @Option(
            names = "--json",
            paramLabel = "FILE",
            description = "Write all measurements to this file as JSON.")
    private @Nullable Path json;

    @Override
    protected Executor executor() {
        return Runnable::run; // a thread handoff would inflate the measured latency
    }

    @Override
    protected ExitCode run(FlareDb db, Output output) throws InterruptedException {
        WarmUp warmUp = load.warmUp();
        load.requireDistinct("--workload", workloads.stream().map(BenchTable::name).toList());
        BenchOutputFiles.check("--json", json);
        int maxInFlight = Collections.max(inFlight());
        int keyCount =
                keys == null ? DataSet.defaultKeyCount(load.valueBytes(), maxInFlight) : keys;
        if (maxInFlight > keyCount) {
            throw new UsageException(
                    "--in-flight is %d but --keys is %d; each operation in flight needs its own key"
                            .formatted(maxInFlight, keyCount));
        }
        List<ProcessHandle> servers = serverPids.processes();
        db.raw().get(DataSet.key(0)); // fail fast if the cluster is down
        DataSet set = new DataSet(keyCount, contendedKeys, load.valueBytes(), SEED, watchers);
        List<Target> targets = new ArrayList<>(List.of(new FlareDbTarget(db)));
        try {
            while (targets.size() < clients) {
                FlareDb client = connect();
                targets.add(new FlareDbTarget(client));
                client.raw().get(DataSet.key(0)); // connect before the load starts
            }
            measure(targets, servers, set, warmUp, output);
        } finally {
            targets.forEach(Target::close);
        }
        return ExitCode.OK;
    }

    /** Returns the concurrency levels, each of which is a total over all clients. */
    private List<Integer> inFlight() {
        if (clients > 1 && !spec.commandLine().getParseResult().hasMatchedOption("--in-flight")) {
            return List.of(clients);
        }
        int lowest = Collections.min(load.inFlight());
        // In watch-fanout, a client without an operation still has watchers.
        if (lowest < clients && !workloads.equals(List.of(Workload.WATCH_FANOUT))) {
            throw new UsageException(
                    "--in-flight is %d but --clients is %d; each client needs an operation in flight"
                            .formatted(lowest, clients));
        }
        return load.inFlight();
    }

    private void measure(
            List<Target> targets,
            List<ProcessHandle> servers,
            DataSet set,
            WarmUp warmUp,
            Output output)
            throws InterruptedException {
        String name = targets.getFirst().name();
        Instant started = Instant.now();
        List<LoadResult> results = new ArrayList<>();
        try (var ignored = InterruptOnShutdown.ofThisThread()) {
            try {
                runAll(new LoadRunner(targets, servers, set), warmUp, results);
            } finally {
                // Report the completed loads even if a later one fails.
                if (!results.isEmpty()) {
                    report(
                            new Report(started, name, clients, Machine.here(), set, results),
                            output);
                }
            }
        }
        BenchProgress.requireSuccess(results);
    }

    private void runAll(LoadRunner runner, WarmUp warmUp, List<LoadResult> results)
            throws InterruptedException {
        CliEnvironment environment = options.environment();
        ProgressListener progress = load.progress(environment, "");
        int perSecond = rate == null ? 0 : rate;
        for (int i = 0; i < runs; i++) {
            for (Workload workload : workloads) {
                for (int inFlight : inFlight()) {
                    LoadOptions each =
                            new LoadOptions(workload, inFlight, perSecond, warmUp, load.duration());
                    LoadResult result = runner.run(each, progress);
                    BenchProgress.warnIfUnreliable(environment.err(), "", result);
                    results.add(result);
                }
            }
        }
    }

    /** Writes stdout first, so that an error of the file does not lose the results. */
    private void report(Report report, Output output) {
        output.result(JsonReport.of(report), () -> output.table(BenchTable.of(report.summaries())));
        options.environment().out().flush();
        if (json != null) {
            try {
                JsonReport.write(report, json);
            } catch (IOException e) {
                throw new CommandException(ExitCode.FAILED, "cannot write " + json + ": " + e);
            }
        }
        output.finish();
    }
}

package io.flaredb.compare;

import io.flaredb.bench.DataSet;
import io.flaredb.bench.WarmUp;
import io.flaredb.bench.Workload;
import io.flaredb.compare.report.JsonComparisonReport;
import io.flaredb.compare.report.MarkdownReport;
import io.flaredb.compare.system.ComparedSystem;
import io.flaredb.compare.system.Installation;
import io.flaredb.compare.system.ProcessGroup;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** Measures FlareDB and its peers in turn; {@code scripts/bench-compare.sh} starts it. */
@Command(
        name = "scripts/bench-compare.sh",
        mixinStandardHelpOptions = true,
        sortOptions = false,
        usageHelpAutoWidth = true,
        description =
                "Measures FlareDB and its peers on this machine, one after the other, again and"
                        + " again.")
final class BenchCompare implements Callable<Integer> {
    private static final String ALL = "flaredb,etcd,zookeeper,redis,redis-merged,rheakv,bare-raft";

    private static final int MOST_REGIONS = 1_024; // their keys fit on a command line
    private static final long PATIENCE_SECONDS = 30;
    private static final double USUAL_WARM_UP_LIMIT_SECONDS = 180;

    @Spec private CommandSpec spec;

    @Option(names = "--rounds", description = "Turns of each system. Default: 5.")
    private int rounds = 5;

    @Option(names = "--seconds", description = "How long each load is measured. Default: 20.")
    private double seconds = 20;

    @Option(
            names = "--warm-up",
            description = "Least seconds of load before the first is measured. Default: 20.")
    private double warmUp = 20;

    @Option(
            names = "--warm-up-limit",
            description =
                    "Most seconds of it, while Java still compiles. Default: 180, or --warm-up if that is more.")
    private @Nullable Double warmUpLimit;

    @Option(
            names = "--settle",
            description = "Seconds that each load runs before it is measured. Default: 2.")
    private double settle = 2;

    @Option(
            names = "--in-flight",
            split = ",",
            defaultValue = "1,64,256",
            description = "Operations under way at any time. Default: 1,64,256.")
    private List<Integer> inFlight = new ArrayList<>();

    @Option(names = "--nodes", description = "Servers of each system. Default: 1.")
    private int nodes = 1;

    @Option(
            names = "--workloads",
            split = ",",
            defaultValue = "get,put,cas",
            description = "put, get, cas, in the order given. Default: get,put,cas.")
    private List<Workload> workloads = new ArrayList<>();

    @Option(
            names = "--systems",
            split = ",",
            defaultValue = ALL,
            description = "Which systems, in their order in odd rounds. Default: " + ALL + ".")
    private List<String> peers = new ArrayList<>();

    @Option(
            names = "--regions",
            split = ",",
            description = "Also FlareDB with the same keys in so many regions. Default: only one.")
    private List<Integer> regions = new ArrayList<>();

    @Option(names = "--value-size", description = "Bytes of each value. Default: 128.")
    private int valueSize = 128;

    @Option(
            names = "--keys",
            description =
                    "Raw keys, and versioned ones. Default: 100000, or as many as have 1 GiB of"
                            + " values.")
    private @Nullable Integer keys;

    @Option(
            names = "--report",
            description = "Folder for the report and all logs. Default: a new one in the present.")
    private @Nullable Path report;

    @Option(names = "--data", required = true, description = "Folder on the disk to use.")
    private Path data;

    @Option(
            names = "--quick",
            description = "Only shows that everything works: one short round with few keys.")
    private boolean quick;

    @Option(names = "--root", required = true, hidden = true)
    private Path root;

    @Option(names = "--commit", hidden = true)
    private @Nullable String commit;

    @Option(names = "--etcd", hidden = true)
    private @Nullable Path etcd;

    @Option(names = "--redis", hidden = true)
    private @Nullable Path redis;

    public static void main(String[] arguments) {
        System.exit(execute(arguments));
    }

    /** The exit code: 2 for a wrong command line, 1 for any other failure. */
    static int execute(String... arguments) {
        return new CommandLine(new BenchCompare())
                .setCaseInsensitiveEnumValuesAllowed(true)
                .setParameterExceptionHandler((wrong, given) -> {
                    System.err.println("bench-compare: " + wrong.getMessage() + "; see --help");
                    return wrong.getCommandLine().getCommandSpec().exitCodeOnInvalidInput();
                })
                .setExecutionExceptionHandler((failure, line, parsed) -> {
                    if (failure instanceof IOException) { // a full disk, a folder that is another's
                        System.err.println("bench-compare: " + failure);
                        return line.getCommandSpec().exitCodeOnExecutionException();
                    }
                    throw failure;
                })
                .execute(arguments);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        try {
            return measure();
        } catch (IllegalArgumentException e) {
            throw new ParameterException(spec.commandLine(), e.getMessage(), e);
        }
    }

    private int measure() throws IOException, InterruptedException {
        Plan plan = plan();
        if (!Files.isDirectory(data)) {
            throw new IllegalArgumentException("--data " + data + ": there is no such folder");
        }
        Map<String, String> missing = new LinkedHashMap<>();
        List<ComparedSystem> systems = systems(plan, missing);
        if (systems.isEmpty()) {
            System.err.println("bench-compare: nothing to measure");
            return 1;
        }
        Path temporary = Files.createTempDirectory(data.toAbsolutePath(), "flaredb-bench-compare");
        CountDownLatch over = new CountDownLatch(1);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> end(over)));
        try {
            List<String> about = RunEnvironment.of(plan, systems, temporary);
            Path folder =
                    Files.createDirectories(
                                    report == null
                                            ? Path.of("bench-compare-" + System.currentTimeMillis())
                                            : report)
                            .toAbsolutePath();
            return run(plan, systems, new MarkdownReport(about, missing), folder, temporary);
        } finally {
            try {
                Trial.delete(temporary);
            } finally {
                over.countDown();
            }
        }
    }

    private Plan plan() {
        List<Integer> atOnce = orQuick("--in-flight", inFlight, List.of(64));
        return new Plan(
                orQuick("--rounds", rounds, 1),
                warmUp(),
                duration(orQuick("--settle", settle, 0.2)),
                duration(orQuick("--seconds", seconds, 1.0)),
                nodes,
                workloads,
                atOnce,
                valueSize,
                keys == null ? usualKeys(atOnce) : keys);
    }

    private WarmUp warmUp() {
        double least = orQuick("--warm-up", warmUp, 1.5);
        if (least < 0) {
            throw new IllegalArgumentException("warm-up: 0 and more seconds");
        }
        if (warmUpLimit != null) {
            return new WarmUp(duration(least), duration(warmUpLimit));
        }
        double most = quick ? least : Math.max(least, USUAL_WARM_UP_LIMIT_SECONDS);
        return new WarmUp(duration(least), duration(most));
    }

    private int usualKeys(List<Integer> atOnce) {
        int most = atOnce.stream().mapToInt(Integer::intValue).max().orElse(1);
        return quick ? 1_000 : DataSet.usualKeys(valueSize, most);
    }

    /** What holds if only --quick is given, else the option's value. */
    private <T> T orQuick(String option, T value, T quickValue) {
        boolean given = spec.commandLine().getParseResult().hasMatchedOption(option);
        return quick && !given ? quickValue : value;
    }

    private static Duration duration(double seconds) {
        return Duration.ofMillis(Math.round(seconds * 1_000));
    }

    private static int run(
            Plan plan,
            List<ComparedSystem> systems,
            MarkdownReport text,
            Path folder,
            Path temporary)
            throws IOException, InterruptedException {
        Path logs = Files.createDirectories(folder.resolve("logs"));
        for (int round = 1; round <= plan.rounds(); round++) {
            for (ComparedSystem system : systems) {
                if (ProcessGroup.isEnding()) {
                    return 1;
                }
                System.out.printf("round %d of %d: %s%n", round, plan.rounds(), system.name());
                Path data = temporary.resolve(round + "-" + system.name());
                try {
                    new Trial(system, round, plan, logs, data).run(text.samples());
                } catch (IllegalStateException | IOException e) {
                    String what =
                            e instanceof IOException
                                    ? e.toString()
                                    : String.valueOf(e.getMessage());
                    System.err.println(what);
                    text.failed(
                            "round %d, %s: %s"
                                    .formatted(
                                            round,
                                            system.name(),
                                            what.lines().findFirst().orElse("")));
                }
                Files.writeString(folder.resolve("report.md"), text.markdown());
                Files.writeString(folder.resolve("report.json"), JsonComparisonReport.of(text));
            }
            Collections.reverse(systems); // so that no system always follows the same one
        }
        System.out.println();
        System.out.print(text.markdown());
        System.out.println("report: " + folder);
        text.failures().forEach(each -> System.err.println("FAILED: " + each + "; see " + logs));
        return text.failures().isEmpty() ? 0 : 1;
    }

    /** In the order asked for. */
    private List<ComparedSystem> askedFor(Plan plan) {
        Installation installation = new Installation(root, commit, etcd, redis);
        Map<String, ComparedSystem> known = new LinkedHashMap<>();
        installation.systems().forEach(system -> known.put(system.name(), system));
        if (Set.copyOf(peers).size() < peers.size()
                || Set.copyOf(regions).size() < regions.size()) {
            throw new IllegalArgumentException("--systems and --regions: each once");
        }
        List<ComparedSystem> systems = new ArrayList<>();
        for (String name : peers) {
            ComparedSystem system = known.get(name);
            if (system == null) {
                throw new IllegalArgumentException(
                        "--systems " + name + ": known are " + known.keySet());
            }
            systems.add(system);
        }
        int most = Math.min(MOST_REGIONS, plan.keys());
        for (int count : regions) {
            if (count < 2 || count > most) {
                throw new IllegalArgumentException(
                        "--regions %d: allowed are 2 to %d; flaredb among the peers has one"
                                .formatted(count, most));
            }
            systems.add(installation.withRegions(count, plan.keys()));
        }
        return systems;
    }

    /** Those that are asked for and can be measured. */
    private List<ComparedSystem> systems(Plan plan, Map<String, String> missing) {
        List<ComparedSystem> systems = new ArrayList<>();
        for (ComparedSystem system : askedFor(plan)) {
            String name = system.name();
            Optional<String> why =
                    plan.cells(system).isEmpty()
                            ? Optional.of("takes none of these loads")
                            : system.unavailable(plan.nodes());
            if (why.isPresent()) {
                System.out.println("skipped " + name + ": " + why.get());
                missing.put(name, why.get());
            } else {
                systems.add(system);
            }
        }
        return systems;
    }

    /**
     * However the program ends, other than by kill -9: nothing of it runs on, or is left. A turn
     * without its processes fails, and what measures then ends by itself and deletes the data.
     */
    private static void end(CountDownLatch over) {
        ProcessGroup.endAll();
        try {
            if (!over.await(PATIENCE_SECONDS, TimeUnit.SECONDS)) {
                System.err.println("bench-compare: does not end, and may leave data behind");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}

package io.flaredb.it.torture;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDb;
import io.flaredb.it.torture.Recovery.NotRecoveredException;
import io.flaredb.it.torture.TortureReport.Verdict;
import io.flaredb.it.torture.cluster.TortureCluster;
import io.flaredb.it.torture.etcd.EtcdWorkload;
import io.flaredb.it.torture.nemesis.FaultPlan;
import io.flaredb.it.torture.nemesis.FaultType;
import io.flaredb.it.torture.nemesis.RangeChanger;
import io.flaredb.it.torture.transaction.TransactionWorkload;
import io.flaredb.it.torture.verdict.AvailabilityAudit;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.workload.CoordinationWorkload;
import io.flaredb.it.torture.workload.KeyPool;
import io.flaredb.it.torture.workload.OperationExecutor;
import io.flaredb.it.torture.workload.OperationStats;
import io.flaredb.it.torture.workload.PlainGrpcWorkload;
import io.flaredb.it.torture.workload.StaticDataSet;
import io.flaredb.it.torture.workload.TimestampWorkload;
import io.flaredb.it.torture.workload.Workload;
import java.io.IOException;
import java.lang.System.Logger.Level;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Runs a torture test; the entry point of {@code scripts/torture.sh}.
 *
 * <p>Exit codes: 0 if all checks pass, 1 if one fails, 2 for invalid options, 3 if the run could
 * not be set up or reported, and 4 if no violation was found but some keys are undecided.
 */
public final class Torture {
    private static final int PASSED = 0;
    private static final int FAILED = 1;
    private static final int INVALID_OPTION = 2;
    static final int NO_VERDICT = 3;
    private static final int UNDECIDED = 4;

    /** Client timeouts, some shorter and some longer than an election. */
    private static final List<Duration> TIMEOUTS =
            List.of(Duration.ofSeconds(5), Duration.ofSeconds(2), Duration.ofSeconds(10));

    /** Short, because the final read waits this long for each key of an unavailable region. */
    private static final Duration UNRECOVERED_READ_TIMEOUT = Duration.ofMillis(500);

    private static final Duration STATIC_READ_TIMEOUT = Duration.ofSeconds(5);

    /**
     * Timeout before and after the workload, when no fault is active. It is long because a busy
     * machine can stall for many seconds.
     */
    private static final Duration LONG_TIMEOUT = Duration.ofMinutes(1);

    /** Subdirectory of the report directory that holds the process logs. */
    public static final String LOGS = "logs";

    /** The files that a run writes to the report directory. */
    static final Pattern RESULT =
            Pattern.compile(
                    "report\\.md|list-append\\.txt|availability\\.png|r\\d+-[cw]\\d+-\\d\\.history");

    private static final Pattern LOG = Pattern.compile("node-\\d+\\.log");

    private static final Pattern SNAPSHOT_INSTALLED = Pattern.compile("installed from");
    private static final Pattern STEP_STARTED =
            Pattern.compile("(repair|balance-\\w+).*: started$");

    private static final int TIMESTAMP_CLIENTS = 3;
    private static final Duration MIN_CHECK_TIME = Duration.ofMinutes(1);

    /**
     * A shorter run can consist of outages only, so its transactions may outlast the other load.
     */
    private static final Duration MIN_PROGRESS_TIME = Duration.ofMinutes(3);

    /** The time beyond {@code --minutes} for the last recovery and the final reads. */
    private static final Duration MAX_OVERRUN = Duration.ofMinutes(10);

    private Torture() {}

    /**
     * Runs one torture test and exits with the verdict.
     *
     * @param args see {@link TortureOptions#parse}
     */
    public static void main(String[] args) {
        System.exit(command(List.of(args)));
    }

    @SuppressWarnings("SystemOut") // command-line tool
    private static int command(List<String> args) {
        TortureOptions options;
        try {
            options = TortureOptions.parse(args);
        } catch (IllegalArgumentException e) {
            System.err.println("torture: " + e.getMessage());
            return INVALID_OPTION;
        }
        try {
            return run(options, Files.createTempDirectory("flaredb-torture"));
        } catch (IOException e) {
            System.err.println("torture: cannot create a temporary directory: " + e);
            return NO_VERDICT;
        }
    }

    /**
     * Runs one torture test and prints its summary.
     *
     * @param directory an empty parent for the data directories; deleted if all checks pass
     * @return the exit code
     */
    @SuppressWarnings("SystemOut") // command-line tool
    static int run(TortureOptions options, Path directory) {
        TortureReport report;
        try {
            report = torture(options, directory);
        } catch (Exception | Error e) {
            System.getLogger(Torture.class.getName()).log(Level.ERROR, "the run failed", e);
            System.out.println("torture: data directories are kept in " + directory);
            System.out.println("torture: no verdict: " + e);
            return NO_VERDICT;
        }
        boolean passed = report.verdict() == Verdict.HOLDS;
        if (!passed) {
            System.out.println("torture: data directories are kept in " + directory);
        }
        System.out.println("torture: report in " + options.report());
        System.out.println(report.summary());
        if (passed) {
            try {
                delete(directory);
            } catch (IOException e) {
                System.err.println("torture: cannot delete " + directory + " completely: " + e);
            }
        }
        return switch (report.verdict()) {
            case HOLDS -> PASSED;
            case BROKEN -> FAILED;
            case UNDECIDED -> UNDECIDED;
        };
    }

    /**
     * Runs one torture test and writes its report.
     *
     * @param directory an empty parent for the data directories
     */
    private static TortureReport torture(TortureOptions options, Path directory) throws Exception {
        Path logs = options.report().resolve(LOGS);
        Files.createDirectories(logs);
        deleteEarlier(options.report(), RESULT);
        deleteEarlier(logs, LOG);
        ProblemLog problems = new ProblemLog();
        try (TortureCluster cluster = new TortureCluster(options, directory)) {
            cluster.start();
            OperationStats stats = new OperationStats();
            Timeline timeline = new Timeline(stats);
            timeline.log("seed=" + options.seed() + " options=" + options);
            try (RunWatchdog watchdog =
                    new RunWatchdog(
                            options.duration().plus(MAX_OVERRUN),
                            problems,
                            () -> abort(options, directory, cluster, timeline, problems))) {
                return loadAndCheck(options, cluster, stats, timeline, problems, watchdog);
            } catch (Exception | Error e) { // keeps the problems and thread dumps so far
                TortureReport.writeAborted(options, timeline, problems);
                throw e;
            }
        }
    }

    private static TortureReport loadAndCheck(
            TortureOptions options,
            TortureCluster cluster,
            OperationStats stats,
            Timeline timeline,
            ProblemLog problems,
            RunWatchdog watchdog)
            throws Exception {
        RangeChanger rangeChanger =
                new RangeChanger(cluster.operator(), options.regions(), problems);
        Recovery recovery = new Recovery(cluster, problems, timeline, rangeChanger);
        recovery.awaitHealthy();
        FlareDb longTimeoutClient = cluster.client("setup", LONG_TIMEOUT);
        StaticDataSet.write(longTimeoutClient, options.regions());
        LoadPeriod period = new LoadPeriod(options.duration(), problems);
        stats.onLoadStarted();
        timeline.log("load started");
        Predicate<CorruptionException> isInjectedCorruption = cluster::isFromCorruptServer;
        StaticDataSet staticData =
                new StaticDataSet(
                        cluster.client("static", STATIC_READ_TIMEOUT),
                        options,
                        stats,
                        problems,
                        isInjectedCorruption);
        List<FlareDb> clients = clients(cluster, options);
        TransactionWorkload transactions =
                new TransactionWorkload(
                        longTimeoutClient,
                        options.regions(),
                        new OperationExecutor(
                                stats, problems, isInjectedCorruption, options.disksFail()),
                        stats,
                        problems);
        transactions.start(clients, options.rate(), options.seed() + 2);
        Workload workload = new Workload(options, clients, stats, problems, isInjectedCorruption);
        CoordinationWorkload coordination =
                new CoordinationWorkload(
                        options,
                        clients,
                        cluster.connector(TIMEOUTS.getFirst()),
                        cluster.openChannels(),
                        stats,
                        problems,
                        isInjectedCorruption);
        TimestampWorkload timestamps =
                new TimestampWorkload(timestampClients(cluster), options.seed(), stats, problems);
        PlainGrpcWorkload plainGrpc =
                new PlainGrpcWorkload(options, cluster.openChannels(), problems);
        EtcdWorkload etcd =
                new EtcdWorkload(
                        options,
                        cluster.openEtcdChannels(false),
                        cluster.openEtcdChannels(true),
                        problems);
        FaultPlan plan = new FaultPlan(options.seed(), options.faults());
        AvailabilityAudit availability =
                new AvailabilityAudit(probes(clients, options.regions()), stats::nanos, problems);
        FaultScheduler scheduler =
                new FaultScheduler(
                        cluster, plan, period, recovery, availability, timeline, problems);
        if (options.faults().contains(FaultType.SPLIT)) {
            rangeChanger.start(options.seed());
        }
        period.atEnd(
                () -> timeline.log("load ended"),
                stats::onLoadEnded,
                rangeChanger::stop,
                timestamps::stop,
                plainGrpc::stop,
                etcd::stop,
                workload::stop,
                staticData::stop,
                () -> transactions.stopAfterProgress(MIN_PROGRESS_TIME.minus(options.duration())),
                coordination::stop);
        boolean unrecovered = false;
        try {
            scheduler.run();
        } catch (NotRecoveredException e) {
            unrecovered = true;
            timeline.log("aborted: " + e.getMessage());
        } catch (Exception e) { // still check the history recorded so far
            timeline.log("fault injection stopped early: " + e);
            problems.report(
                    ProblemLog.Kind.UNEXPECTED_ERROR, "fault injection stopped early: " + e);
        }
        period.finish();
        if (!unrecovered) {
            try {
                recovery.awaitHealthy();
                recovery.awaitClients();
            } catch (NotRecoveredException e) {
                unrecovered = true;
                timeline.log("aborted: " + e.getMessage());
            }
        }
        FlareDb reader =
                unrecovered
                        ? cluster.client("final-reads", UNRECOVERED_READ_TIMEOUT)
                        : longTimeoutClient;
        workload.readAll(reader);
        staticData.readAll(reader);
        if (!unrecovered) {
            transactions.checkFinalState(reader);
        }
        CoordinationWorkload.Coverage coverage =
                coordination.check(reader, !unrecovered, timeline.earlyTrims());
        long etcdRevisions = etcd.check(!unrecovered);
        recovery.checkExits();
        cluster.stop();
        watchdog.close(); // the checkers have their own time limit
        Duration checkTime = options.duration().dividedBy(2);
        HistoryCheck verdicts =
                HistoryCheck.of(
                        workload,
                        checkTime.compareTo(MIN_CHECK_TIME) < 0 ? MIN_CHECK_TIME : checkTime,
                        problems,
                        options.report());
        transactions.checkHistory(options.report());
        timeline.log("histories checked");
        TortureReport report =
                new TortureReport(
                        options,
                        stats,
                        timeline,
                        problems,
                        verdicts,
                        coverage,
                        countLogLines(options.report(), SNAPSHOT_INSTALLED),
                        countLogLines(options.report(), STEP_STARTED),
                        rangeChanger.splits(),
                        rangeChanger.merges(),
                        plainGrpc.acknowledgedWrites(),
                        etcdRevisions);
        report.write();
        if (report.verdict() == Verdict.HOLDS) {
            cluster.discardData();
        }
        return report;
    }

    /** Ends a run whose main thread is blocked. */
    @SuppressWarnings({"SystemOut", "SystemExitOutsideMain"}) // command-line tool
    private static void abort(
            TortureOptions options,
            Path directory,
            TortureCluster cluster,
            Timeline timeline,
            ProblemLog problems) {
        try {
            timeline.log("aborted: the run has exceeded its time limit");
            TortureReport.writeAborted(options, timeline, problems);
            cluster.closeMachines();
            System.out.println("torture: data directories are kept in " + directory);
            System.out.println("torture: report in " + options.report());
        } catch (IOException e) {
            System.err.println("torture: cannot write the report: " + e);
        } finally {
            System.out.println("torture: seed=" + options.seed() + " verdict=" + Verdict.BROKEN);
            System.exit(FAILED);
        }
    }

    /** Deletes the files of an earlier run and leaves other files alone. */
    static void deleteEarlier(Path directory, Pattern names) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            for (Path file : files.toList()) {
                if (names.matcher(file.getFileName().toString()).matches()) {
                    Files.delete(file);
                }
            }
        }
    }

    /** Counts the lines in the logs of all nodes that contain the pattern. */
    private static long countLogLines(Path report, Pattern pattern) throws IOException {
        long found = 0;
        try (Stream<Path> logs = Files.list(report.resolve(LOGS))) {
            for (Path log : logs.filter(Torture::isLog).toList()) {
                try (Stream<String> lines = Files.lines(log)) {
                    found += lines.filter(pattern.asPredicate()).count();
                }
            }
        }
        return found;
    }

    private static boolean isLog(Path file) {
        return LOG.matcher(file.getFileName().toString()).matches();
    }

    private static List<FlareDb> clients(TortureCluster cluster, TortureOptions options) {
        return IntStream.range(0, options.clients())
                .mapToObj(i -> client(cluster, "workload", i, TIMEOUTS.get(i % TIMEOUTS.size())))
                .toList();
    }

    private static List<FlareDb> timestampClients(TortureCluster cluster) {
        List<FlareDb> clients = new ArrayList<>();
        for (int i = 0; i < TIMESTAMP_CLIENTS; i++) {
            clients.add(client(cluster, "timestamps", i, Duration.ofSeconds(2)));
        }
        return clients;
    }

    private static boolean usesForwarding(int client) {
        return client % 2 == 1;
    }

    private static FlareDb client(
            TortureCluster cluster, String group, int number, Duration timeout) {
        String name = group + "-" + number;
        return usesForwarding(number)
                ? cluster.forwardingClient(name, number, timeout)
                : cluster.client(name, timeout);
    }

    /** Returns a timestamp request and a write to each region, for each client. */
    private static Map<String, Runnable> probes(List<FlareDb> clients, int regions) {
        Map<String, Runnable> probes = new HashMap<>();
        for (int i = 0; i < clients.size(); i++) {
            FlareDb db = clients.get(i);
            String client = (usesForwarding(i) ? "forwarding client " : "direct client ") + i;
            probes.put("timestamps of " + client, () -> db.tso().next());
            for (int region = 0; region < regions; region++) {
                String key = KeyPool.keyOf(region, "available");
                probes.put(
                        "writes of " + client + " to " + key,
                        () -> db.raw().put(Bytes.utf8(key), Bytes.utf8(client)));
            }
        }
        return probes;
    }

    private static void delete(Path directory) throws IOException {
        Files.walkFileTree(
                directory,
                new SimpleFileVisitor<>() {
                    @Override
                    public FileVisitResult visitFile(Path file, BasicFileAttributes attributes)
                            throws IOException {
                        Files.delete(file);
                        return FileVisitResult.CONTINUE;
                    }

                    @Override
                    public FileVisitResult postVisitDirectory(
                            Path visited, @org.jspecify.annotations.Nullable IOException failure)
                            throws IOException {
                        Files.delete(visited);
                        return FileVisitResult.CONTINUE;
                    }
                });
    }
}

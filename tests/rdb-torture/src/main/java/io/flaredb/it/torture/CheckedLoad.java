package io.flaredb.it.torture;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.NodeCluster;
import io.flaredb.it.torture.etcd.EtcdWorkload;
import io.flaredb.it.torture.transaction.TransactionWorkload;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.workload.CoordinationWorkload;
import io.flaredb.it.torture.workload.KeyPool;
import io.flaredb.it.torture.workload.OperationExecutor;
import io.flaredb.it.torture.workload.OperationStats;
import io.flaredb.it.torture.workload.OperationStats.Kind;
import io.flaredb.it.torture.workload.OperationStats.Outcome;
import io.flaredb.it.torture.workload.Workload;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;

/**
 * The workloads and audits of the torture test, for a test that disturbs its own cluster: raw and
 * CAS writes, transactions, locks, leases, watches and etcd requests. Not thread-safe.
 */
public final class CheckedLoad implements AutoCloseable {
    /** The cluster must start with the {@linkplain KeyPool#splits split keys} for this number. */
    public static final int REGIONS = 3;

    private static final int RATE = 40;
    private static final Duration MAX_DURATION = Duration.ofMinutes(30);
    private static final Duration CHECK_TIME = Duration.ofMinutes(5);
    private static final FlareDbOptions CLIENT =
            FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(10));

    private static final List<Kind> PROGRESS_KINDS =
            List.of(
                    Kind.RAW_PUT,
                    Kind.CAS_PUT,
                    Kind.BANK_TRANSFER,
                    Kind.BANK_AUDIT,
                    Kind.LIST_TRANSACTION,
                    Kind.LOCK_ACQUIRE);

    private final OperationStats stats = new OperationStats();
    private final ProblemLog problems;
    private final Path report;
    private final FlareDb reader;
    private final TransactionWorkload transactions;
    private final Workload keys;
    private final CoordinationWorkload coordination;
    private final EtcdWorkload etcd;
    private boolean isStopped;

    /**
     * Starts the load. It closes the channels when it ends.
     *
     * @param nodes a channel to each node
     * @param etcdPorts a channel to each port of an empty etcd key space
     * @param report the directory for the histories that fail a check
     */
    public CheckedLoad(
            NodeCluster cluster,
            List<ManagedChannel> nodes,
            List<ManagedChannel> etcdPorts,
            long seed,
            ProblemLog problems,
            Path report) {
        this.problems = problems;
        this.report = report;
        reader = cluster.client(FlareProcess.CLIENT_OPTIONS);
        List<FlareDb> clients =
                List.of(cluster.client(CLIENT), cluster.client(CLIENT.withEndpointsOnly(true)));
        var options =
                new TortureOptions(
                        seed,
                        MAX_DURATION,
                        Set.of(),
                        nodes.size(),
                        REGIONS,
                        clients.size(),
                        RATE,
                        "read-index",
                        false,
                        report);
        var executor = new OperationExecutor(stats, problems, _ -> false, false);
        transactions = new TransactionWorkload(reader, REGIONS, executor, stats, problems);
        transactions.start(clients, RATE, seed + 2);
        keys = new Workload(options, clients, stats, problems, _ -> false);
        coordination =
                new CoordinationWorkload(
                        options,
                        clients,
                        () -> FlareDb.connect(cluster.endpoints(), CLIENT),
                        nodes,
                        stats,
                        problems,
                        _ -> false);
        etcd = new EtcdWorkload(options, etcdPorts, etcdPorts, problems);
    }

    /** Waits until writes, transactions and lock acquisitions have been acknowledged again. */
    public void awaitProgress() {
        List<Long> before = PROGRESS_KINDS.stream().map(this::acknowledged).toList();
        for (int i = 0; i < before.size(); i++) {
            Kind kind = PROGRESS_KINDS.get(i);
            long earlier = before.get(i);
            await("an acknowledged " + kind)
                    .atMost(FlareProcess.DEADLINE)
                    .pollDelay(Duration.ZERO)
                    .until(() -> acknowledged(kind) > earlier);
        }
    }

    private long acknowledged(Kind kind) {
        return stats.of(kind, Outcome.ACKNOWLEDGED);
    }

    /**
     * Stops the load, and reports every violation in its history and in the final state as a
     * problem. Returns a summary of what has been checked.
     */
    public String stopAndCheck() throws InterruptedException, IOException {
        stopWriters();
        keys.readAll(reader);
        transactions.checkFinalState(reader);
        var coverage = coordination.check(reader, true, List.of());
        long revisions = etcd.check(true);
        HistoryCheck histories = HistoryCheck.of(keys, CHECK_TIME, problems, report);
        transactions.checkHistory(report);
        assertThat(histories.undecided()).as("keys without a verdict").isEmpty();
        assertThat(coverage.resyncs()).as("resyncs, which skip changes").isZero();
        return "%d acknowledged, %d failed and %d unknown operations; %d transfers, %d etcd revisions, %s"
                .formatted(
                        stats.of(Outcome.ACKNOWLEDGED),
                        stats.of(Outcome.FAILED),
                        stats.of(Outcome.UNKNOWN),
                        acknowledged(Kind.BANK_TRANSFER),
                        revisions,
                        coverage);
    }

    private void stopWriters() throws InterruptedException {
        isStopped = true;
        etcd.stop();
        keys.stop();
        transactions.stopAfterProgress(FlareProcess.DEADLINE);
        coordination.stop();
    }

    /** Ends the threads of a test that has failed before {@link #stopAndCheck}. */
    @Override
    public void close() throws InterruptedException {
        if (!isStopped) {
            stopWriters();
            var _ = coordination.check(reader, false, List.of());
            var _ = etcd.check(false);
        }
    }
}

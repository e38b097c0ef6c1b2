package io.flaredb.it.commands;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.backup.BackupOptions;
import io.flaredb.client.backup.BackupProgress;
import io.flaredb.it.process.NodeCluster;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/**
 * Backs up a bank on three nodes during transfers and faults, and restores it into other clusters.
 */
@Isolated("CPU starvation would make operations time out")
@Tag("full")
class BackupIT {
    private static final int ACCOUNTS = 100;
    private static final long BALANCE = 1_000;
    private static final FlareDbOptions OPTIONS =
            FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(60));

    private final AtomicLong transfers = new AtomicLong();
    private volatile boolean stopped;
    @TempDir Path root;

    @Test
    void backupUnderTransfersAndFaultsRestoresTheRightTotal() throws Exception {
        Path full = root.resolve("full");
        Path next = root.resolve("next");
        long lastTimestamp;
        try (NodeCluster source =
                        new NodeCluster(Files.createDirectory(root.resolve("source")), 3)
                                .init("--initial-regions=25,50,75");
                ExecutorService threads = Executors.newCachedThreadPool()) {
            FlareDb db = source.client(OPTIONS);
            for (int i = 0; i < ACCOUNTS; i++) {
                db.cas().put(account(i), amount(BALANCE));
            }
            List<Future<?>> workers = new ArrayList<>();
            try {
                for (int i = 0; i < 4; i++) {
                    workers.add(threads.submit(() -> transferUntilStopped(db)));
                }
                awaitTransfers();
                succeed(source, "create", full.toString(), "--rate-limit=1KiB");
                db.backups()
                        .create(
                                next,
                                BackupOptions.DEFAULT
                                        .withBase(full)
                                        .withProgress((stage, done, _) -> {
                                            if (stage == BackupProgress.Stage.COPY && done == 1) {
                                                restartAndMoveReplicas(source, db);
                                            }
                                        }));
            } finally {
                stopped = true;
            }
            for (Future<?> worker : workers) {
                worker.get();
            }
            lastTimestamp = db.tso().next();

            assertThat(source.cli().run("backup", "restore", full.toString()).exitCode())
                    .isEqualTo(1);
            db.cas().deleteRange(KeyRange.ALL);
            succeed(source, "restore", full.toString());
            assertTotal(db);
            db.cluster()
                    .regions()
                    .forEach(region ->
                            assertThat(db.cluster().checkRegion(region.id()).isConsistent())
                                    .isTrue());
        }

        try (NodeCluster target =
                new NodeCluster(Files.createDirectory(root.resolve("target")), 1)
                        .init("--replicas=1", "--pd-members=1")) {
            succeed(target, "restore", next.toString());
            target.node(0).kill();
            target.start(target.node(0));

            FlareDb db = target.client(OPTIONS);
            assertTotal(db);
            assertThat(db.tso().next())
                    .isGreaterThan(lastTimestamp + (Duration.ofMinutes(59).toMillis() << 18));
            assertThat(db.cas().put(account(0), amount(0))).isGreaterThan(lastTimestamp);
        }
    }

    /**
     * Leaves the last region, which has not been read yet, with one replica that has the snapshot.
     */
    private void restartAndMoveReplicas(NodeCluster cluster, FlareDb db) {
        db.cluster()
                .schedulers()
                .forEach(scheduler -> db.cluster().pauseScheduler(scheduler.name()));
        cluster.node(0).kill();
        cluster.start(cluster.node(0));
        NodeCluster.makeLeader(db, cluster.node(0));
        long region = db.cluster().regions().getLast().id();
        db.cluster().forceRemovePeer(region, cluster.node(1).storeId());
        db.cluster().addPeer(region, cluster.node(1).storeId());
        awaitTransfers();
    }

    private void transferUntilStopped(FlareDb db) {
        while (!stopped) {
            Bytes from = account(ThreadLocalRandom.current().nextInt(ACCOUNTS));
            Bytes to = account(ThreadLocalRandom.current().nextInt(ACCOUNTS));
            db.transaction(tx -> {
                tx.put(from, amount(balance(tx.get(from).orElseThrow().value()) - 7));
                tx.put(to, amount(balance(tx.get(to).orElseThrow().value()) + 7));
                return true;
            });
            transfers.incrementAndGet();
        }
    }

    private void awaitTransfers() {
        long goal = transfers.get() + 50;
        await().atMost(Duration.ofMinutes(1)).until(() -> transfers.get() >= goal);
    }

    private static void assertTotal(FlareDb db) {
        List<Long> balances =
                db.cas().scan(KeyRange.ALL, 2 * ACCOUNTS).stream()
                        .map(entry -> balance(entry.value()))
                        .toList();
        assertThat(balances).hasSize(ACCOUNTS).anyMatch(balance -> balance != BALANCE);
        assertThat(balances.stream().mapToLong(Long::longValue).sum())
                .isEqualTo(ACCOUNTS * BALANCE);
    }

    private static void succeed(NodeCluster cluster, String... arguments) {
        var result =
                cluster.cli()
                        .run(
                                Stream.concat(
                                                Stream.of("backup", "--timeout=60s"),
                                                Stream.of(arguments))
                                        .toArray(String[]::new));
        assertThat(result.exitCode()).as(result.stderr()).isZero();
    }

    private static Bytes account(int number) {
        return utf8("%02d".formatted(number));
    }

    private static Bytes amount(long amount) {
        return utf8(Long.toString(amount));
    }

    private static long balance(Bytes value) {
        return Long.parseLong(value.utf8());
    }
}

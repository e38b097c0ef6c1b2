package io.flaredb.it.torture.transaction;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.workload.KeyPool;
import io.flaredb.it.torture.workload.OperationExecutor;
import io.flaredb.it.torture.workload.OperationStats;
import io.flaredb.it.torture.workload.OperationStats.Kind;
import io.flaredb.it.torture.workload.OperationStats.Outcome;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.testlog.PortAllocator;
import io.flaredb.testlog.TestSeed;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the transaction workloads against three stores in this process. */
class MixedTransactionsTest {
    private static final long SEED = TestSeed.get();
    private static final int ROUNDS = Integer.getInteger("flaredb.it.rounds", 1);
    private static final int STORES = 3;
    private static final int REGIONS = 3;
    private static final Duration DEADLINE = Duration.ofMinutes(2);

    private final OperationStats stats = new OperationStats();
    private final ProblemLog problems = new ProblemLog();
    private final List<HostAndPort> addresses =
            Stream.generate(PortAllocator::address).limit(STORES).map(HostAndPort::parse).toList();
    private final Map<Integer, StoreServer> stores = new ConcurrentHashMap<>();

    @SuppressWarnings("NullAway.Init")
    @TempDir
    private Path directory;

    @Test
    void staysStrictlySerializableThroughLeaderChangesAndARestart() throws Exception {
        try (var pd =
                        PlacementDriverServer.start(
                                HostAndPort.parse("127.0.0.1:0"),
                                directory.resolve("pd"),
                                PdOptions.defaults(),
                                this::crashed);
                FlareDb db =
                        FlareDb.connect(
                                pd.address().toString(),
                                FlareDbOptions.defaults().withTimeout(DEADLINE))) {
            try {
                IntStream.range(0, STORES)
                        .mapToObj(i ->
                                CompletableFuture.runAsync(
                                        () -> restart(i, pd.address()), Thread.ofPlatform()::start))
                        .toList()
                        .forEach(CompletableFuture::join);
                runWorkload(db, pd.address());
            } finally {
                stores.values().forEach(StoreServer::close);
            }
        }
        assertThat(problems.all()).as("seed %d", SEED).isEmpty();
    }

    private void runWorkload(FlareDb db, HostAndPort pd) throws Exception {
        var executor = new OperationExecutor(stats, problems, _ -> false, false);
        var workload = new TransactionWorkload(db, REGIONS, executor, stats, problems);
        workload.start(List.of(db), 5_000, SEED);
        try {
            for (int round = 0; round < ROUNDS; round++) {
                awaitProgress();
                transferLeaders(db, round);
                restart(round % STORES, pd);
            }
            awaitProgress();
        } finally {
            workload.stop();
        }
        workload.checkFinalState(db);
        workload.checkHistory(Path.of("target"));
    }

    private static void transferLeaders(FlareDb db, int round) {
        for (var region : db.cluster().regions()) {
            long target = region.peerStoreIds().get((int) ((region.id() + round) % STORES));
            await().atMost(DEADLINE)
                    .pollDelay(Duration.ZERO)
                    .ignoreExceptionsInstanceOf(FlareDbException.class)
                    .untilAsserted(() -> db.cluster().transferLeader(region.id(), target));
        }
    }

    private void awaitProgress() {
        Map<Kind, Long> before =
                TransactionWorkload.KINDS.stream()
                        .collect(Collectors.toMap(kind -> kind, this::acknowledged));
        await().atMost(DEADLINE)
                .untilAsserted(() ->
                        before.forEach((kind, count) ->
                                assertThat(acknowledged(kind) - count)
                                        .as("%s; problems: %s", kind, problems.all())
                                        .isGreaterThan(kind == Kind.LIST_TRANSACTION ? 60 : 0)));
    }

    private long acknowledged(Kind kind) {
        return stats.of(kind, Outcome.ACKNOWLEDGED);
    }

    private void restart(int index, HostAndPort pd) {
        Optional.ofNullable(stores.remove(index)).ifPresent(StoreServer::close);
        var regions =
                new InitialRegions(
                        STORES, KeyPool.splits(REGIONS).stream().map(Bytes::utf8).toList());
        stores.put(
                index,
                StoreServer.start(
                        directory.resolve("store-" + index),
                        addresses.get(index),
                        List.of(pd),
                        StoreOptions.defaults().withInitialRegions(regions),
                        this::crashed));
    }

    private void crashed(Throwable failure) {
        problems.report(ProblemLog.Kind.UNEXPECTED_EXIT, failure.toString());
    }
}

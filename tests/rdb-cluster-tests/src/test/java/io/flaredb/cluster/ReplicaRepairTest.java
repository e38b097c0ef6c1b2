package io.flaredb.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.ReplicaStorage;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.WriteSet;
import io.flaredb.storage.raftlog.RaftLog;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Damages replicas behind the back of real stores, on three stores without a spare one. */
final class ReplicaRepairTest {
    private static final Bytes KEY = Bytes.utf8("key");
    private static final Bytes VALUE = Bytes.utf8("value");
    private static final long REGION = 1;
    private static final StoreOptions OPTIONS =
            LocalCluster.DEFAULTS
                    .withHeartbeatInterval(Duration.ofMillis(100))
                    .withInitialRegions(new InitialRegions(3, List.of()));
    private static final StoreOptions FREQUENT_CHECKS =
            OPTIONS.withConsistencyCheckPeriod(Duration.ofSeconds(1));

    @TempDir Path directory;
    private final Map<Long, StoreServer> running = new ConcurrentHashMap<>();
    private final Map<Long, Path> directories = new ConcurrentHashMap<>();
    private final List<Throwable> failures = new CopyOnWriteArrayList<>();

    @SuppressWarnings("NullAway.Init")
    private PlacementDriverServer pd;

    @SuppressWarnings("NullAway.Init")
    private FlareDb db;

    private void startCluster(StoreOptions options) {
        pd =
                PlacementDriverServer.start(
                        LocalCluster.newAddress(),
                        directory.resolve("pd"),
                        PdOptions.defaults(),
                        failures::add);
        IntStream.range(0, 3)
                .mapToObj(i ->
                        CompletableFuture.runAsync(
                                () ->
                                        start(
                                                directory.resolve("store-" + i),
                                                LocalCluster.newAddress(),
                                                options),
                                task -> Thread.ofPlatform().start(task)))
                .toList()
                .forEach(CompletableFuture::join);
        db = FlareDb.connect(pd.address().toString(), LocalCluster.CLIENT_OPTIONS);
        db.raw().put(KEY, VALUE);
        eventually().until(() -> running.keySet().stream().allMatch(this::hasCorrectValue));
    }

    private void start(Path dataDir, HostAndPort address, StoreOptions options) {
        StoreServer store =
                StoreServer.start(dataDir, address, List.of(pd.address()), options, failures::add);
        long id = store.node().assignedIdentity().storeId();
        running.put(id, store);
        directories.put(id, dataDir);
    }

    @AfterEach
    void stopCluster() {
        db.close();
        running.values().forEach(StoreServer::close);
        pd.close();
        assertThat(failures).isEmpty();
    }

    @Test
    void rebuildsADamagedLeaderAndKeepsItsData() throws IOException {
        startCluster(FREQUENT_CHECKS);
        db.cluster().transferLeader(REGION, 3);

        damage(3, "wrong");

        eventually().until(() -> hasCorrectValue(3));
        eventually().until(() -> db.cluster().health().warnings(), List::isEmpty);
        assertThat(db.raw().get(KEY)).contains(VALUE);
        assertThat(db.cluster().regions().getFirst().peerStoreIds())
                .containsExactlyInAnyOrder(1L, 2L, 3L);
        try (Stream<Path> files = Files.walk(quarantineOf(3))) {
            assertThat(files).anyMatch(file -> file.endsWith("default-0.table"));
        }
        assertThat(List.of(quarantineOf(1), quarantineOf(2))).noneMatch(Files::exists);
    }

    @Test
    void checksAStoreThatReturnsWithoutWaitingForThePeriod() {
        startCluster(OPTIONS);
        damage(3, "wrong");

        restart(3, OPTIONS);

        awaitFinding(
                3,
                "its replica of region 1 differs from the majority (stores 1, 2), and is being rebuilt");
        eventually().until(() -> hasCorrectValue(3));
    }

    @Test
    void repairsTheDifferenceThatAnOperatorsCheckFinds() {
        startCluster(OPTIONS);
        damage(2, "wrong");

        assertThat(db.cluster().checkRegion(REGION).isConsistent()).isFalse();

        eventually().until(() -> hasCorrectValue(2));
    }

    /** The copy would otherwise give the damage a majority against the only correct replica. */
    @Test
    void checksALeaderBeforeItSendsASnapshot() {
        startCluster(OPTIONS.withSnapshotCount(1));
        db.cluster().transferLeader(REGION, 1);
        eventually()
                .until(() -> {
                    db.raw().put(Bytes.utf8("other"), VALUE);
                    return logOf(1).firstIndex() > 1;
                });
        damage(1, "wrong");

        db.cluster().forceRemovePeer(REGION, 3); // the PD then adds a new replica there

        awaitFinding(1, "its replica of region 1 differs from store 2, and no majority agrees");
        assertThat(store(3).node().engine().get(KEY)).isNotEqualTo(Bytes.utf8("wrong"));
        assertThat(hasCorrectValue(2)).isTrue();
    }

    /** No check can commit before the snapshot that restores the quorum. */
    @Test
    void keepsTheHealthyReplicaThatWasDownDuringAnUncheckedSnapshot() {
        startCluster(OPTIONS.withSnapshotCount(1));
        db.cluster().transferLeader(REGION, 1);
        Runnable startLagging = stop(2, OPTIONS);
        long lostIndex = logOf(1).lastIndex();
        eventually()
                .until(() -> {
                    db.raw().put(Bytes.utf8("other"), VALUE);
                    return logOf(1).firstIndex() > lostIndex + 1;
                });
        restart(1, OPTIONS); // ends the compactions, so that store 3 will need no snapshot
        db.raw().put(Bytes.utf8("other"), VALUE);
        db.cluster().transferLeader(REGION, 1);
        Runnable startHealthy = stop(3, OPTIONS);
        damage(1, "wrong");
        startLagging.run();
        eventually()
                .until(() ->
                        Objects.equals(Bytes.utf8("wrong"), store(2).node().engine().get(KEY)));

        startHealthy.run();

        awaitFinding(
                3,
                "its replica of region 1 differs from stores 1, 2, and no majority agrees"
                        + " (not counted: the unchecked snapshot on store 2)");
        assertThat(hasCorrectValue(3)).isTrue();
        assertThat(quarantineOf(3)).doesNotExist();
    }

    @Test
    void leavesTheDecisionToTheOperatorWithoutAMajority() {
        startCluster(OPTIONS);
        damage(2, "wrong");
        damage(3, "also wrong");

        assertThat(db.cluster().checkRegion(REGION).isConsistent()).isFalse();

        awaitFinding(1, "its replica of region 1 differs from stores 2, 3, and no majority agrees");
        awaitFinding(2, "its replica of region 1 differs from stores 1, 3, and no majority agrees");
        assertThat(db.cluster().health().warnings())
                .anyMatch(each -> each.contains("no majority agrees"));
        assertThat(store(2).node().engine().get(KEY)).isEqualTo(Bytes.utf8("wrong"));
        assertThat(running.keySet()).noneMatch(id -> Files.exists(quarantineOf(id)));
        restart(2, OPTIONS);
        assertThat(store(2).node().inconsistencies()).hasSize(1);
        eventually()
                .untilAsserted(() ->
                        assertThat(db.cluster().regions().getFirst().problem())
                                .contains("its replicas differ"));

        db.cluster().transferLeader(REGION, 1);
        db.cluster().forceRemovePeer(REGION, 2);
        db.cluster().forceRemovePeer(REGION, 3);

        assertThat(db.cluster().checkRegion(REGION).isConsistent()).isTrue();
        eventually().until(() -> running.keySet().stream().allMatch(this::hasCorrectValue));
        eventually().until(() -> db.cluster().health().warnings(), List::isEmpty);
    }

    private void damage(long id, String value) {
        WriteSet writes = new WriteSet();
        writes.add(new Mutation(ColumnFamily.RAW, KEY, Bytes.utf8(value).toByteArray()));
        ReplicaStorage storage = store(id).node().engine().replicas();
        storage.stageRegionState(writes);
        storage.flush();
    }

    private void restart(long id, StoreOptions options) {
        stop(id, options).run();
    }

    /** Stops a store, and returns the action that starts it again. */
    private Runnable stop(long id, StoreOptions options) {
        HostAndPort address = store(id).address();
        Objects.requireNonNull(running.remove(id)).close();
        return () -> start(Objects.requireNonNull(directories.get(id)), address, options);
    }

    private RaftLog logOf(long id) {
        return store(id).node().engine().raftLogs().log(new RegionId(REGION));
    }

    /** Reads the events, because health shows a finding only until it is resolved. */
    private void awaitFinding(long id, String text) {
        String expected = "store %d at %s: %s".formatted(id, store(id).address(), text);
        eventually()
                .untilAsserted(() ->
                        assertThat(db.cluster().events())
                                .anyMatch(event -> event.message().startsWith(expected)));
    }

    private StoreServer store(long id) {
        return Objects.requireNonNull(running.get(id));
    }

    private boolean hasCorrectValue(long id) {
        return Objects.equals(VALUE, store(id).node().engine().get(KEY));
    }

    private Path quarantineOf(long id) {
        return Objects.requireNonNull(directories.get(id)).resolve("quarantine");
    }

    private static ConditionFactory eventually() {
        return await().atMost(Duration.ofMinutes(1));
    }
}

package io.flaredb.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.admin.RecoveryPlan;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.proto.kv.CasIncrementRequest;
import io.flaredb.proto.kv.CasIncrementResponse;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.rpc.RpcChannel;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Recovers regions after the loss of stores, with a real placement driver and real stores. */
final class UnsafeRecoveryTest {
    private static final Duration DEADLINE = Duration.ofMinutes(1);
    private static final Bytes KEY = Bytes.utf8("key");
    private static final Bytes COUNTER = Bytes.utf8("counter");

    @TempDir Path directory;
    private final Map<Long, StoreServer> running = new ConcurrentHashMap<>();
    private final Map<Long, Path> directories = new ConcurrentHashMap<>();
    private final List<Throwable> failures = new CopyOnWriteArrayList<>();
    private final long sessionStartMillis = System.currentTimeMillis();
    private StoreOptions options =
            LocalCluster.DEFAULTS
                    .withElectionTimeout(Duration.ofMillis(300))
                    .withHeartbeatInterval(Duration.ofMillis(100));

    @SuppressWarnings("NullAway.Init")
    private PlacementDriverServer pd;

    @SuppressWarnings("NullAway.Init")
    private FlareDb db;

    private void startCluster(int replicas) {
        options = options.withInitialRegions(new InitialRegions(replicas, List.of()));
        startPd(LocalCluster.newAddress());
        IntStream.range(0, replicas)
                .mapToObj(i ->
                        CompletableFuture.runAsync(
                                () -> startStore(directory.resolve("store-" + i)),
                                task -> Thread.ofPlatform().start(task)))
                .toList()
                .forEach(CompletableFuture::join);
        db =
                FlareDb.connect(
                        pd.address().toString(), FlareDbOptions.defaults().withTimeout(DEADLINE));
    }

    private void startPd(HostAndPort address) {
        pd =
                PlacementDriverServer.start(
                        address,
                        directory.resolve("pd"),
                        PdOptions.defaults().withMaxStoreDownTime(Duration.ofSeconds(6)),
                        failures::add);
    }

    /** A new leader has received no heartbeats, so it does not report a stopped store as up. */
    private void restartPd() {
        HostAndPort address = pd.address();
        pd.close();
        startPd(address);
    }

    private long startStore(Path dataDir) {
        StoreServer store =
                StoreServer.start(
                        dataDir,
                        LocalCluster.newAddress(),
                        List.of(pd.address()),
                        options,
                        failures::add);
        long id = store.node().assignedIdentity().storeId();
        running.put(id, store);
        directories.put(id, dataDir);
        return id;
    }

    private void restartStore(long id) {
        startStore(Objects.requireNonNull(directories.get(id)));
    }

    private StoreServer store(long id) {
        return Objects.requireNonNull(running.get(id));
    }

    private void stop(long... ids) {
        for (long id : ids) {
            store(id).close();
            running.remove(id);
        }
    }

    @AfterEach
    void stopCluster() {
        db.close();
        running.values().forEach(StoreServer::close);
        pd.close();
        assertThat(failures).isEmpty();
    }

    private RegionInfo region() {
        return db.cluster().regions().getFirst();
    }

    private void awaitOnAllStores(Bytes key) {
        VersionedValue value = db.cas().get(key).orElseThrow();
        long applied =
                running.values().stream()
                        .mapToLong(UnsafeRecoveryTest::appliedIndex)
                        .max()
                        .orElseThrow();
        await("version " + value.version())
                .atMost(DEADLINE)
                .until(() ->
                        running.values().stream()
                                .allMatch(store -> appliedIndex(store) >= applied));
    }

    private static long appliedIndex(StoreServer store) {
        return store.node().engine().appliedIndex(store.node().regionOf(KEY).id());
    }

    private RecoveryPlan awaitPlan(Set<Long> lost) {
        return await().atMost(DEADLINE)
                .ignoreException(RequestRejectedException.class)
                .until(() -> db.cluster().planRecovery(lost), plan -> true);
    }

    /** Sends the same increment, with the same request ID, to the region's leader. */
    private CasIncrementResponse sendIncrement() {
        RegionInfo region = region();
        ManagedChannel channel =
                RpcChannel.to(
                                store(region.leaderStoreId().orElseThrow()).address(),
                                InsecureChannelCredentials.create())
                        .build();
        try {
            return FlareKvGrpc.newBlockingStub(channel)
                    .withDeadlineAfter(DEADLINE.toSeconds(), TimeUnit.SECONDS)
                    .casIncrement(
                            CasIncrementRequest.newBuilder()
                                    .setContext(
                                            RegionContext.newBuilder()
                                                    .setClusterId(pd.clusterId())
                                                    .setRegionId(region.id())
                                                    .setRegionEpoch(
                                                            RegionEpoch.newBuilder()
                                                                    .setConfVersion(
                                                                            region.epoch()
                                                                                    .confVersion())
                                                                    .setVersion(
                                                                            region.epoch()
                                                                                    .version())))
                                    .setRequestId(
                                            RequestId.newBuilder()
                                                    .setClientId(7)
                                                    .setSequence(1)
                                                    .setLowestInFlight(1)
                                                    .setSessionStartMs(sessionStartMillis))
                                    .setKey(ByteString.copyFromUtf8("counter"))
                                    .setDelta(1)
                                    .build());
        } finally {
            channel.shutdownNow();
        }
    }

    @Test
    void recoveryReusesNoVersionAndBansTheLostStores() {
        startCluster(3);
        Duration ttl = Duration.ofHours(1);
        long beforeTtlNanos = System.nanoTime();
        db.cas().put(KEY, Bytes.utf8("kept"), Expiry.after(ttl));
        await().atMost(DEADLINE).ignoreExceptions().until(() -> sendIncrement().hasIncremented());
        awaitOnAllStores(COUNTER);
        assertThatThrownBy(() -> db.cluster().recoverRegions(Set.of(2L, 3L), false))
                .isInstanceOf(RequestRejectedException.class)
                .hasMessageContaining("store 2 is up");
        assertThatThrownBy(() -> db.cluster().planRecovery(Set.of(9L)))
                .isInstanceOf(InvalidRequestException.class);
        db.cluster().compactStore(1); // the former voters are then in the snapshot metadata
        stop(1);
        long lostVersion = db.cas().put(KEY, Bytes.utf8("lost"));
        stop(2, 3);
        restartPd();
        restartStore(1);

        assertThat(awaitPlan(Set.of(2L, 3L)).regions())
                .singleElement()
                .matches(plan -> plan.keepsData() && plan.storeId() == 1);
        assertThat(db.cluster().stores()).hasSize(3);
        assertThat(db.cluster().recoverRegions(Set.of(2L, 3L), false).regions()).hasSize(1);

        assertThat(db.cas().get(KEY).orElseThrow().value()).isEqualTo(Bytes.utf8("kept"));
        assertThat(db.cas().put(KEY, Bytes.utf8("new"), Expiry.keep())).isGreaterThan(lostVersion);
        assertThat(db.cas().get(KEY).orElseThrow().ttl().orElseThrow())
                .as("the recovery neither shortens nor removes a TTL")
                .isBetween(ttl.minusNanos(System.nanoTime() - beforeTtlNanos).minusMillis(1), ttl);
        assertThat(db.cas().put(KEY, lostVersion, Bytes.EMPTY))
                .isNotInstanceOf(CasResult.Swapped.class);
        assertThat(sendIncrement().getRegionError().hasSessionExpired()).isTrue();
        assertThat(db.cas().get(COUNTER).orElseThrow().value()).isEqualTo(Bytes.utf8("1"));
        assertThat(db.cluster().stores()).extracting(StoreInfo::id).containsExactly(1L);
        assertThatThrownBy(() -> restartStore(2)).hasMessageContaining("declared lost");
        assertThat(db.cluster().recoverRegions(Set.of(2L, 3L), false).regions()).isEmpty();
    }

    @Test
    @Tag("full")
    void recoveredRegionIsCopiedToNewStoresAndCanBeRecoveredAgain() {
        startCluster(3);
        db.cas().put(KEY, Bytes.utf8("first"));
        awaitOnAllStores(KEY);
        stop(2, 3);
        awaitPlan(Set.of(2L, 3L));
        db.cluster().recoverRegions(Set.of(2L, 3L), false);
        long added = startStore(directory.resolve("added"));
        assertThat(added).isEqualTo(4);
        db.cluster().addPeer(1, added);
        long version = db.cas().put(KEY, Bytes.utf8("second"));
        awaitOnAllStores(KEY);
        assertThat(db.cluster().checkRegion(1).isConsistent()).isTrue();

        stop(1);
        awaitPlan(Set.of(1L));
        db.cluster().recoverRegions(Set.of(1L), false);
        stop(added);
        restartStore(added);

        assertThat(db.cas().get(KEY).orElseThrow().value()).isEqualTo(Bytes.utf8("second"));
        assertThat(db.cas().put(KEY, Bytes.EMPTY)).isGreaterThan(version + 1_000_000);
    }

    @Test
    @Tag("full")
    void secondSurvivorDiscardsItsOldReplica() {
        startCluster(5);
        db.cas().put(KEY, Bytes.utf8("kept"));
        awaitOnAllStores(KEY);
        stop(3, 4, 5);
        awaitPlan(Set.of(3L, 4L, 5L));
        long kept =
                db.cluster()
                        .recoverRegions(Set.of(3L, 4L, 5L), false)
                        .regions()
                        .getFirst()
                        .storeId();

        await().atMost(DEADLINE)
                .until(() ->
                        store(3 - kept).node().regions().stream()
                                .allMatch(replica ->
                                        replica.descriptor().getEpoch().getConfVersion() > 1));
        db.cluster().addPeer(1, 3 - kept);
        assertThat(db.cluster().checkRegion(1).isConsistent()).isTrue();
        assertThat(db.cas().get(KEY).orElseThrow().value()).isEqualTo(Bytes.utf8("kept"));
    }

    @Test
    void regionWithoutSurvivorIsRecreatedOnlyOnRequest() {
        startCluster(1);
        long lostVersion = db.cas().put(KEY, Bytes.utf8("lost"));
        startStore(directory.resolve("spare"));
        restartPd();
        assertThatThrownBy(() -> db.cluster().planRecovery(Set.of(1L)))
                .hasMessageContaining("store 1 is up");
        stop(1);
        restartPd();

        assertThat(awaitPlan(Set.of(1L)).regions())
                .singleElement()
                .matches(plan -> !plan.keepsData());
        assertThatThrownBy(() -> db.cluster().recoverRegions(Set.of(1L), false))
                .hasMessageContaining("--recreate-empty");
        assertThat(db.cluster().stores()).hasSize(2);
        db.cluster().recoverRegions(Set.of(1L), true);

        assertThat(db.cas().get(KEY)).isEmpty();
        assertThat(db.cas().put(KEY, Bytes.EMPTY)).isGreaterThan(lostVersion);
    }
}

package io.flaredb.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.ConsistencyReport;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the split and merge contract with three replicas on four stores. */
@Tag("full")
@SuppressWarnings("NullAway.Init")
class RemoteSplitMergeTest extends SplitMergeContract {
    private static final HostAndPort ANY_PORT = HostAndPort.parse("127.0.0.1:0");

    private final List<Throwable> failures = new CopyOnWriteArrayList<>();
    private PlacementDriverServer pd;
    private List<CompletableFuture<StoreServer>> stores;

    @BeforeAll
    void start(@TempDir Path directory) {
        pd =
                PlacementDriverServer.start(
                        ANY_PORT,
                        directory.resolve("pd"),
                        ServerEnvironment.DEFAULT,
                        failures::add);
        StoreOptions options =
                StoreOptions.defaults().withInitialRegions(new InitialRegions(3, List.of()));
        stores =
                IntStream.range(0, 4)
                        .mapToObj(i ->
                                CompletableFuture.supplyAsync(
                                        () ->
                                                StoreServer.start(
                                                        directory.resolve("store" + i),
                                                        ANY_PORT,
                                                        List.of(pd.address()),
                                                        options,
                                                        failures::add),
                                        task -> new Thread(task).start()))
                        .toList();
        stores.forEach(CompletableFuture::join);
        db = FlareDb.connect(pd.address().toString(), FlareDbContract.OPTIONS);
        admin = FlareDb.connect(pd.address().toString(), FlareDbContract.OPTIONS);
        admin.cluster().schedulers().forEach(each -> admin.cluster().pauseScheduler(each.name()));
    }

    @AfterAll
    void stop() {
        db.close();
        admin.close();
        stores.forEach(store -> store.join().close());
        pd.close();
        assertThat(failures).isEmpty();
    }

    @Test
    void mergeMovesReplicasToTheSameStores() {
        Bytes key = Bytes.utf8("m");
        db.raw().put(key, key);
        Cluster cluster = admin.cluster();
        long right = cluster.splitRegion(key);
        RegionInfo left = cluster.regions().getFirst();
        cluster.addPeer(
                right,
                cluster.stores().stream()
                        .map(StoreInfo::id)
                        .filter(id -> !left.peerStoreIds().contains(id))
                        .findAny()
                        .orElseThrow());
        cluster.removePeer(right, left.peerStoreIds().getFirst());
        await().atMost(Duration.ofMinutes(1))
                .until(() ->
                        !cluster.regions()
                                .getLast()
                                .peerStoreIds()
                                .contains(left.peerStoreIds().getFirst()));

        cluster.mergeRegions(left.id(), right);

        assertThat(db.raw().get(key)).contains(key);
        ConsistencyReport report = cluster.checkRegion(left.id());
        assertThat(report.replicas()).hasSize(3);
        assertThat(report.isConsistent()).isTrue();
    }
}

package io.flaredb.pd.driver;

import static io.flaredb.pd.driver.Requests.bootstrap;
import static io.flaredb.pd.driver.Requests.heartbeat;
import static io.flaredb.pd.driver.Requests.register;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.testing.SingleMember;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionHeartbeatResponse;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TimeSource;
import java.nio.file.Path;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests address takeover, replacement and removal of stores. Each test starts with one region on
 * three stores.
 */
class StoreReplacementTest {
    private static final long NOW = 1_800_000_000_000L;
    private static final long ELEVEN_SECONDS = Duration.ofSeconds(11).toNanos();

    @TempDir Path directory;

    private final AtomicLong millis = new AtomicLong(NOW);
    private final AtomicLong nanos = new AtomicLong(Long.MAX_VALUE - 1); // about to wrap
    private PdNode node;
    private PlacementDriver driver;
    private Region region;

    @BeforeEach
    void bootstrapThreeStores() {
        open();
        for (int store = 1; store <= 3; store++) {
            registerNew(store, "127.0.0.1:" + store);
            driver.registry().bootstrap(bootstrap(driver.clusterId(), store, 3));
        }
        region = driver.routes().route(Bytes.utf8("a")).orElseThrow().getRegion();
    }

    @AfterEach
    void close() {
        node.close();
    }

    private void open() {
        node =
                SingleMember.open(
                        directory,
                        ServerEnvironment.DEFAULT.withClock(
                                new TimeSource(millis::get, nanos::get)));
        driver = node.leader();
    }

    private long registerNew(long number, String address) {
        return driver.registry().register(register(new UUID(number, number), address)).getStoreId();
    }

    /** Advances the clocks by 11 seconds, during which only the given stores send heartbeats. */
    private void advanceWithHeartbeatsFrom(long... stores) {
        for (int second = 0; second < 11; second++) {
            nanos.addAndGet(ELEVEN_SECONDS / 11);
            millis.addAndGet(1_000);
            for (long store : stores) {
                driver.storeHeartbeats().process(heartbeat(driver.clusterId(), store));
            }
        }
    }

    /** Sends a region heartbeat from the leader on store 1. */
    private RegionHeartbeatResponse report(Region descriptor) {
        return driver.regionHeartbeats()
                .process(
                        RegionHeartbeatRequest.newBuilder()
                                .setClusterId(driver.clusterId())
                                .setRegion(descriptor)
                                .setLeader(descriptor.getPeers(0))
                                .setTerm(1)
                                .build());
    }

    private Region changed(Region.Builder next) {
        next.getEpochBuilder().setConfVersion(next.getEpoch().getConfVersion() + 1);
        return next.build();
    }

    private String addressOf(long store) {
        return driver.registry().store(store).getStore().getAddress();
    }

    @Test
    void rejectsAddressOfLiveStore() {
        millis.addAndGet(2_500);
        assertThatThrownBy(() -> registerNew(4, "127.0.0.1:3"))
                .isInstanceOf(PlacementDriverException.AddressTaken.class)
                .hasMessage(
                        "address 127.0.0.1:3 is registered to store 3, which has a"
                                + " different data directory and sent a heartbeat 2.5 s ago:"
                                + " start with that store's data directory or use a different"
                                + " address. If its data is lost, retry after it has missed"
                                + " heartbeats for 10 s");
        assertThatThrownBy(() -> registerNew(2, "127.0.0.1:3"))
                .isInstanceOf(PlacementDriverException.AddressTaken.class);
        assertThat(addressOf(2)).isEqualTo("127.0.0.1:2");
        assertThat(driver.registry().stores()).hasSize(3);
    }

    @Test
    void removesUnusedStoreAndNeverReusesItsId() {
        registerNew(4, "127.0.0.1:4");
        advanceWithHeartbeatsFrom(1, 2, 4);
        assertInUse(2, "store 2 holds a replica of region 1: remove the replica first");
        assertInUse(3, "store 3 holds a replica of region 1: remove the replica first");
        assertInUse(
                4,
                "store 4 may still be running: stop it, and retry after it has missed"
                        + " heartbeats for 10 s while other stores are up");
        advanceWithHeartbeatsFrom(1, 2);
        assertThat(registerNew(5, "127.0.0.1:4")).isEqualTo(5);
        advanceWithHeartbeatsFrom(1, 2);
        assertInUse(5, "store 5 replaces store 4: remove the replaced store first");

        assertInUse(
                4,
                "store 4 may be needed by region 1, whose leader has sent no"
                        + " heartbeat for 10 s: restore the region first");
        report(region);
        driver.registry().remove(4);
        driver.registry().remove(5);
        driver.registry().remove(5);
        assertThatThrownBy(() ->
                        driver.storeHeartbeats().markStoreUp(heartbeat(driver.clusterId(), 5)))
                .isInstanceOf(PlacementDriverException.AddressTaken.class)
                .hasMessage("store 5 was removed; its data directory cannot be used again");
        node.close();
        open();

        assertThat(driver.registry().stores()).hasSize(3);
        driver.registry().remove(5);
        assertThatThrownBy(() -> driver.registry().remove(6))
                .isInstanceOf(PlacementDriverException.NotFound.class);
        assertThatThrownBy(() -> driver.registry().remove(0))
                .isInstanceOf(PlacementDriverException.NotFound.class);
        assertThat(registerNew(5, "127.0.0.1:4")).isEqualTo(6);
    }

    private void assertInUse(long store, String message) {
        assertThatThrownBy(() -> driver.registry().remove(store))
                .isInstanceOf(PlacementDriverException.FailedPrecondition.class)
                .hasMessage(message);
    }

    @Test
    void storeIsNotDownWhileItsHeartbeatWaitsForDisk() {
        advanceWithHeartbeatsFrom(1, 2);
        driver.storeHeartbeats().markStoreUp(heartbeat(driver.clusterId(), 3));
        assertThatThrownBy(() -> registerNew(4, "127.0.0.1:3"))
                .isInstanceOf(PlacementDriverException.AddressTaken.class);
    }

    @Test
    void storeIsNotDownImmediatelyAfterPdRestart() {
        nanos.addAndGet(ELEVEN_SECONDS);
        node.close();
        open();
        assertThat(driver.registry().store(3).getState())
                .isEqualTo(StoreState.STORE_STATE_DISCONNECTED);
        assertThatThrownBy(() -> registerNew(4, "127.0.0.1:3"))
                .isInstanceOf(PlacementDriverException.AddressTaken.class);
        advanceWithHeartbeatsFrom(1, 2);
        assertThat(registerNew(4, "127.0.0.1:3")).isEqualTo(4);
    }

    @Test
    void storeIsNotDownImmediatelyAfterPdPause() {
        advanceWithHeartbeatsFrom(1, 2, 3);
        nanos.addAndGet(ELEVEN_SECONDS);
        assertThatThrownBy(() -> registerNew(4, "127.0.0.1:3"))
                .isInstanceOf(PlacementDriverException.AddressTaken.class);
        advanceWithHeartbeatsFrom(1, 2);
        assertThat(registerNew(4, "127.0.0.1:3")).isEqualTo(4);
    }

    @Test
    void newStoreDurablyReplacesDownStoreAtSameAddress() {
        advanceWithHeartbeatsFrom(1, 2);
        assertThat(registerNew(4, "127.0.0.1:3")).isEqualTo(4);
        node.close();
        open();
        assertThat(addressOf(4)).isEqualTo("127.0.0.1:3");
        assertThat(addressOf(3)).isEmpty();
        assertThat(driver.registry().store(3).getReplacedBy()).isEqualTo(4);
        assertThat(registerNew(4, "127.0.0.1:3")).isEqualTo(4);
    }

    @Test
    void resetsLeaderAndTermAfterDataLoss() {
        var known = register(new UUID(1, 1), "127.0.0.1:1").toBuilder();
        driver.registry().register(known.setLogPosition(10).build());
        report(region);
        assertThat(driver.routes().route(Bytes.utf8("a")).orElseThrow().getTerm()).isEqualTo(1);

        driver.registry().register(known.setLogPosition(5).setAllowDataLoss(true).build());

        assertThat(driver.routes().route(Bytes.utf8("a")).orElseThrow().getTerm()).isZero();
        assertThat(driver.routes().route(Bytes.utf8("a")).orElseThrow().hasLeader()).isFalse();
    }

    @Test
    void rejectsReplacementOfStoreNeededForQuorum() {
        Region two = changed(region.toBuilder().removePeers(1)); // peers on stores 1 and 3
        report(two);
        advanceWithHeartbeatsFrom(1, 2);

        assertThatThrownBy(() -> registerNew(4, "127.0.0.1:3"))
                .isInstanceOf(PlacementDriverException.WrongCluster.class)
                .hasMessageContaining(
                        "address 127.0.0.1:3 is registered to store 3, and region 1"
                                + " has no quorum without that store: start with its data"
                                + " directory");
        assertThat(registerNew(4, "127.0.0.1:4")).isEqualTo(4);
        assertThat(registerNew(3, "127.0.0.1:3")).isEqualTo(3);
    }

    @Test
    void rejectsSecondReplacementWhenTwoOfThreeStoresAreLost() {
        advanceWithHeartbeatsFrom(1);
        assertThat(registerNew(4, "127.0.0.1:2")).isEqualTo(4);

        assertThatThrownBy(() -> registerNew(5, "127.0.0.1:3"))
                .isInstanceOf(PlacementDriverException.WrongCluster.class)
                .hasMessageContaining("has no quorum");
    }

    @Test
    void repeatsReplaceInstructionUntilComplete() {
        assertThat(report(region).hasReplace()).isFalse();
        advanceWithHeartbeatsFrom(1, 2);
        assertThat(report(region).hasReplace()).isFalse();
        registerNew(4, "127.0.0.1:3");

        Peer lost = region.getPeers(2);
        for (long peerId = 4; peerId <= 5; peerId++) {
            var replace = report(region).getReplace();
            assertThat(replace.getRemove()).isEqualTo(lost);
            assertThat(replace.getAdd())
                    .isEqualTo(Peer.newBuilder().setId(peerId).setStoreId(4).build());
        }
        Region both =
                changed(region.toBuilder().addPeers(Peer.newBuilder().setId(5).setStoreId(4)));
        assertThat(report(both).getReplace().getRemove()).isEqualTo(lost);
        assertThat(report(both).getReplace().hasAdd()).isFalse();
        assertThat(report(changed(both.toBuilder().removePeers(2))).hasReplace()).isFalse();
    }

    @Test
    void sendsNoInstructionToStaleLeader() {
        report(region);
        advanceWithHeartbeatsFrom(1, 2);
        registerNew(4, "127.0.0.1:3");
        var old =
                RegionHeartbeatRequest.newBuilder()
                        .setClusterId(driver.clusterId())
                        .setRegion(region)
                        .setLeader(region.getPeers(1));
        assertThat(driver.regionHeartbeats().process(old.build()).hasReplace()).isFalse();
        assertThat(driver.regionHeartbeats().process(old.setTerm(2).build()).hasReplace()).isTrue();
    }

    @Test
    void pausesReplacementWhileNewStoreIsDown() {
        advanceWithHeartbeatsFrom(1, 2);
        registerNew(4, "127.0.0.1:3");
        advanceWithHeartbeatsFrom(1, 2);
        assertThat(report(region).hasReplace()).isFalse();
        advanceWithHeartbeatsFrom(1, 2, 4);
        assertThat(report(region).hasReplace()).isTrue();
    }

    @Test
    void rejectsHeartbeatFromReplacedStoreAndContinuesReplacement() {
        advanceWithHeartbeatsFrom(1, 2);
        registerNew(4, "127.0.0.1:3");
        advanceWithHeartbeatsFrom(1, 2, 4);

        assertThatThrownBy(() -> driver.storeHeartbeats().process(heartbeat(driver.clusterId(), 3)))
                .isInstanceOf(PlacementDriverException.AddressTaken.class)
                .hasMessage(
                        "store 3 missed its heartbeats and was replaced by store 4 at"
                                + " 127.0.0.1:3; restart it at a different address and"
                                + " keep its data directory");
        assertThat(driver.registry().store(3).getState())
                .isEqualTo(StoreState.STORE_STATE_DISCONNECTED);
        assertThat(report(region).getReplace().getRemove()).isEqualTo(region.getPeers(2));

        registerNew(3, "127.0.0.1:9");
        driver.storeHeartbeats().process(heartbeat(driver.clusterId(), 3));
        assertThat(driver.registry().store(3).getState()).isEqualTo(StoreState.STORE_STATE_UP);
    }

    @Test
    void movesPeerToLastStoreInReplacementChain() {
        advanceWithHeartbeatsFrom(1, 2);
        registerNew(4, "127.0.0.1:3");
        advanceWithHeartbeatsFrom(1, 2);
        registerNew(5, "127.0.0.1:3");
        assertThat(report(region).getReplace().getAdd().getStoreId()).isEqualTo(5);
    }

    @Test
    void replacedStoreKeepsPeersWhenItRegistersAgain() {
        advanceWithHeartbeatsFrom(1, 2);
        registerNew(4, "127.0.0.1:3");
        assertThat(registerNew(3, "127.0.0.1:9")).isEqualTo(3);
        advanceWithHeartbeatsFrom(1, 2, 4);
        assertThat(report(region).hasReplace()).isFalse();
        assertThat(driver.registry().store(3).getReplacedBy()).isZero();
        assertThat(addressOf(3)).isEqualTo("127.0.0.1:9");
        assertThat(addressOf(4)).isEqualTo("127.0.0.1:3");
    }

    /**
     * The store was started with an empty directory by mistake, for example while its disk was
     * unmounted.
     */
    @Test
    void movesPeersBackWhenReplacedStoreReturnsToItsAddress() {
        advanceWithHeartbeatsFrom(1, 2);
        registerNew(4, "127.0.0.1:3");
        Peer successor = Peer.newBuilder().setId(4).setStoreId(4).build();
        Region replaced = changed(region.toBuilder().removePeers(2).addPeers(successor));
        report(replaced);
        advanceWithHeartbeatsFrom(1, 2);
        registerNew(3, "127.0.0.1:3");
        advanceWithHeartbeatsFrom(1, 2, 3);

        var replace = report(replaced).getReplace();

        assertThat(replace.getRemove()).isEqualTo(successor);
        assertThat(replace.getAdd().getStoreId()).isEqualTo(3);
        assertThat(driver.registry().store(3).getReplacedBy()).isZero();
    }

    @Test
    void existingStoreTakesOverAddressWithoutPeers() {
        advanceWithHeartbeatsFrom(1, 2);
        assertThat(registerNew(2, "127.0.0.1:3")).isEqualTo(2);
        assertThat(addressOf(3)).isEmpty();
        assertThat(report(region).hasReplace()).isFalse();
        assertThat(registerNew(3, "127.0.0.1:2")).isEqualTo(3);
    }
}

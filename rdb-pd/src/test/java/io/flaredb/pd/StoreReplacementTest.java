package io.flaredb.pd;

import static io.flaredb.pd.Requests.bootstrap;
import static io.flaredb.pd.Requests.heartbeat;
import static io.flaredb.pd.Requests.register;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionHeartbeatResponse;
import io.flaredb.proto.pd.StoreState;
import java.nio.file.Path;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Stores that come to the address of another: three stores with a region, the third is lost. */
class StoreReplacementTest {
    private static final long NOW = 1_800_000_000_000L;
    private static final long ELEVEN_SECONDS = Duration.ofSeconds(11).toNanos();

    @TempDir Path folder;

    private final AtomicLong millis = new AtomicLong(NOW);
    private final AtomicLong nanos = new AtomicLong(Long.MAX_VALUE - 1); // about to wrap
    private PlacementDriver driver;
    private Region region;

    @BeforeEach
    void bootstrapThreeStores() {
        open();
        for (int store = 1; store <= 3; store++) {
            registerNew(store, "127.0.0.1:" + store);
            driver.bootstrap(bootstrap(driver.clusterId(), store, 3));
        }
        region = driver.route(Bytes.utf8("a")).orElseThrow().getRegion();
    }

    @AfterEach
    void close() {
        driver.close();
    }

    private void open() {
        driver =
                PlacementDriver.open(
                        folder, new PlacementDriverOptions(millis::get, nanos::get), failure -> {});
    }

    private long registerNew(long number, String address) {
        return driver.registerStore(register(new UUID(number, number), address)).getStoreId();
    }

    /** Eleven seconds in which only these are heard of, each second. */
    private void passWithOnly(long... stores) {
        for (int second = 0; second < 11; second++) {
            nanos.addAndGet(ELEVEN_SECONDS / 11);
            millis.addAndGet(1_000);
            for (long store : stores) {
                driver.storeHeartbeat(heartbeat(driver.clusterId(), store));
            }
        }
    }

    /** The region's leader, on store 1, tells how it is. */
    private RegionHeartbeatResponse report(Region as) {
        return driver.regionHeartbeat(
                RegionHeartbeatRequest.newBuilder()
                        .setClusterId(driver.clusterId())
                        .setRegion(as)
                        .setLeader(as.getPeers(0))
                        .setTerm(1)
                        .build());
    }

    private Region changed(Region.Builder next) {
        next.getEpochBuilder().setConfVersion(next.getEpoch().getConfVersion() + 1);
        return next.build();
    }

    private String addressOf(long store) {
        return driver.store(store).getStore().getAddress();
    }

    @Test
    void refusesTheAddressOfAStoreThatIsUp() {
        millis.addAndGet(2_500);
        assertThatThrownBy(() -> registerNew(4, "127.0.0.1:3"))
                .isInstanceOf(PlacementDriverException.AddressTaken.class)
                .hasMessage(
                        "address 127.0.0.1:3 is registered to store 3, which has other data and was"
                                + " heard of 2.5 s ago: start with that store's data folder, or"
                                + " serve at another address, or, if its data is lost, try again"
                                + " once it has not been heard of for 10 s");
        assertThatThrownBy(() -> registerNew(2, "127.0.0.1:3"))
                .isInstanceOf(PlacementDriverException.AddressTaken.class);
        assertThat(addressOf(2)).isEqualTo("127.0.0.1:2");
        assertThat(driver.stores()).hasSize(3);
    }

    @Test
    void forgetsAStoreThatIsGoneAndNeverGivesItsIdAgain() {
        registerNew(4, "127.0.0.1:4");
        passWithOnly(1, 2, 4);
        assertInUse(3, "store 3 holds a replica of region 1: remove that first");
        assertInUse(
                4,
                "store 4 may still run: stop its server, and try again when it has been silent for"
                        + " ten seconds, while others were heard of");
        passWithOnly(1, 2);
        assertThat(registerNew(5, "127.0.0.1:4")).isEqualTo(5);
        passWithOnly(1, 2);
        assertInUse(5, "store 5 has taken the place of store 4: remove that first");

        assertInUse(
                4,
                "store 4 may be needed by region 1, whose leader was not heard of for ten seconds:"
                        + " see to that first");
        report(region);
        driver.removeStore(4);
        driver.removeStore(5);
        driver.removeStore(5);
        assertThatThrownBy(() -> driver.hear(heartbeat(driver.clusterId(), 5)))
                .isInstanceOf(PlacementDriverException.AddressTaken.class)
                .hasMessage("store 5 was removed: its data folder can be used no more");
        driver.close();
        open();

        assertThat(driver.stores()).hasSize(3);
        driver.removeStore(5);
        assertThatThrownBy(() -> driver.removeStore(6))
                .isInstanceOf(PlacementDriverException.NotFound.class);
        assertThatThrownBy(() -> driver.removeStore(0))
                .isInstanceOf(PlacementDriverException.NotFound.class);
        assertThat(registerNew(5, "127.0.0.1:4")).isEqualTo(6);
    }

    private void assertInUse(long store, String why) {
        assertThatThrownBy(() -> driver.removeStore(store))
                .isInstanceOf(PlacementDriverException.StoreInUse.class)
                .hasMessage(why);
    }

    @Test
    void takesNoStoreForSilentWhoseHeartbeatsWaitForTheDisk() {
        passWithOnly(1, 2);
        driver.hear(heartbeat(driver.clusterId(), 3));
        assertThatThrownBy(() -> registerNew(4, "127.0.0.1:3"))
                .isInstanceOf(PlacementDriverException.AddressTaken.class);
    }

    @Test
    void takesNoStoreForSilentThatHadNoTimeToBeHeardOf() {
        nanos.addAndGet(ELEVEN_SECONDS);
        driver.close();
        open();
        assertThat(driver.store(3).getState()).isEqualTo(StoreState.STORE_STATE_DISCONNECTED);
        assertThatThrownBy(() -> registerNew(4, "127.0.0.1:3"))
                .isInstanceOf(PlacementDriverException.AddressTaken.class);
        passWithOnly(1, 2);
        assertThat(registerNew(4, "127.0.0.1:3")).isEqualTo(4);
    }

    @Test
    void takesNoStoreForSilentAfterAWhileInWhichItHeardNobody() {
        passWithOnly(1, 2, 3);
        nanos.addAndGet(ELEVEN_SECONDS);
        assertThatThrownBy(() -> registerNew(4, "127.0.0.1:3"))
                .isInstanceOf(PlacementDriverException.AddressTaken.class);
        passWithOnly(1, 2);
        assertThat(registerNew(4, "127.0.0.1:3")).isEqualTo(4);
    }

    @Test
    void aNewStoreTakesTheAddressAndThePlaceOfASilentOneForGood() {
        passWithOnly(1, 2);
        assertThat(registerNew(4, "127.0.0.1:3")).isEqualTo(4);
        driver.close();
        open();
        assertThat(addressOf(4)).isEqualTo("127.0.0.1:3");
        assertThat(addressOf(3)).isEmpty();
        assertThat(driver.store(3).getReplacedBy()).isEqualTo(4);
        assertThat(registerNew(4, "127.0.0.1:3")).isEqualTo(4);
    }

    @Test
    void takesAnyLeaderOnceAStoreHasLostWhatItHad() {
        var known = register(new UUID(1, 1), "127.0.0.1:1").toBuilder();
        driver.registerStore(known.setLogPosition(10).build());
        report(region);
        assertThat(driver.route(Bytes.utf8("a")).orElseThrow().getTerm()).isEqualTo(1);

        driver.registerStore(known.setLogPosition(5).setAllowDataLoss(true).build());

        assertThat(driver.route(Bytes.utf8("a")).orElseThrow().getTerm()).isZero();
        assertThat(driver.route(Bytes.utf8("a")).orElseThrow().hasLeader()).isFalse();
    }

    @Test
    void refusesAnEmptyStoreInPlaceOfOneThatARegionCannotDoWithout() {
        Region two = changed(region.toBuilder().removePeers(1)); // of stores 1 and 3
        report(two);
        passWithOnly(1, 2);

        assertThatThrownBy(() -> registerNew(4, "127.0.0.1:3"))
                .isInstanceOf(PlacementDriverException.WrongCluster.class)
                .hasMessageContaining(
                        "address 127.0.0.1:3 is that of store 3, without which region 1 has no"
                                + " majority: start with that store's data folder");
        assertThat(registerNew(4, "127.0.0.1:4")).isEqualTo(4);
        assertThat(registerNew(3, "127.0.0.1:3")).isEqualTo(3);
    }

    @Test
    void refusesTheSecondEmptyStoreWhereTwoOfThreeAreLost() {
        passWithOnly(1);
        assertThat(registerNew(4, "127.0.0.1:2")).isEqualTo(4);

        assertThatThrownBy(() -> registerNew(5, "127.0.0.1:3"))
                .isInstanceOf(PlacementDriverException.WrongCluster.class)
                .hasMessageContaining("has no majority");
    }

    @Test
    void tellsTheLeaderToReplaceThePeerUntilItIsDone() {
        assertThat(report(region).hasReplace()).isFalse();
        passWithOnly(1, 2);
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
    void asksNothingOfALeaderOfThePast() {
        report(region);
        passWithOnly(1, 2);
        registerNew(4, "127.0.0.1:3");
        var old =
                RegionHeartbeatRequest.newBuilder()
                        .setClusterId(driver.clusterId())
                        .setRegion(region)
                        .setLeader(region.getPeers(1));
        assertThat(driver.regionHeartbeat(old.build()).hasReplace()).isFalse();
        assertThat(driver.regionHeartbeat(old.setTerm(2).build()).hasReplace()).isTrue();
    }

    @Test
    void replacesNothingWhileTheNewStoreIsGone() {
        passWithOnly(1, 2);
        registerNew(4, "127.0.0.1:3");
        passWithOnly(1, 2);
        assertThat(report(region).hasReplace()).isFalse();
        passWithOnly(1, 2, 4);
        assertThat(report(region).hasReplace()).isTrue();
    }

    @Test
    void aReplacedStoreThatNeverStoppedIsRefusedAndReplacedAllTheSame() {
        passWithOnly(1, 2);
        registerNew(4, "127.0.0.1:3");
        passWithOnly(1, 2, 4);

        assertThatThrownBy(() -> driver.storeHeartbeat(heartbeat(driver.clusterId(), 3)))
                .isInstanceOf(PlacementDriverException.AddressTaken.class)
                .hasMessage(
                        "store 3 was silent, and store 4 has taken its address 127.0.0.1:3 and its"
                                + " place: start it again at another address, or not at all");
        assertThat(driver.store(3).getState()).isEqualTo(StoreState.STORE_STATE_DISCONNECTED);
        assertThat(report(region).getReplace().getRemove()).isEqualTo(region.getPeers(2));

        registerNew(3, "127.0.0.1:9");
        driver.storeHeartbeat(heartbeat(driver.clusterId(), 3));
        assertThat(driver.store(3).getState()).isEqualTo(StoreState.STORE_STATE_UP);
    }

    @Test
    void theNewestInARowOfLostStoresGetsThePeer() {
        passWithOnly(1, 2);
        registerNew(4, "127.0.0.1:3");
        passWithOnly(1, 2);
        registerNew(5, "127.0.0.1:3");
        assertThat(report(region).getReplace().getAdd().getStoreId()).isEqualTo(5);
    }

    @Test
    void aReplacedStoreThatComesBackWithItsDataKeepsItsPeers() {
        passWithOnly(1, 2);
        registerNew(4, "127.0.0.1:3");
        assertThat(registerNew(3, "127.0.0.1:9")).isEqualTo(3);
        passWithOnly(1, 2, 4);
        assertThat(report(region).hasReplace()).isFalse();
        assertThat(driver.store(3).getReplacedBy()).isZero();
        assertThat(addressOf(3)).isEqualTo("127.0.0.1:9");
        assertThat(addressOf(4)).isEqualTo("127.0.0.1:3");
    }

    /** Started with an empty folder by mistake, say while a disk was not mounted. */
    @Test
    void aStoreThatComesBackToItsAddressGetsThePeersOfTheOneInItsPlace() {
        passWithOnly(1, 2);
        registerNew(4, "127.0.0.1:3");
        Peer inItsPlace = Peer.newBuilder().setId(4).setStoreId(4).build();
        Region replaced = changed(region.toBuilder().removePeers(2).addPeers(inItsPlace));
        report(replaced);
        passWithOnly(1, 2);
        registerNew(3, "127.0.0.1:3");
        passWithOnly(1, 2, 3);

        var replace = report(replaced).getReplace();

        assertThat(replace.getRemove()).isEqualTo(inItsPlace);
        assertThat(replace.getAdd().getStoreId()).isEqualTo(3);
        assertThat(driver.store(3).getReplacedBy()).isZero();
    }

    @Test
    void aKnownStoreThatMovesToASilentOnesAddressTakesTheAddressOnly() {
        passWithOnly(1, 2);
        assertThat(registerNew(2, "127.0.0.1:3")).isEqualTo(2);
        assertThat(addressOf(3)).isEmpty();
        assertThat(report(region).hasReplace()).isFalse();
        assertThat(registerNew(3, "127.0.0.1:2")).isEqualTo(3);
    }
}

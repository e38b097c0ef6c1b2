package io.flaredb.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.server.region.RegionPeer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ReadinessCheckTest {
    private static final Duration GRACE = Duration.ofSeconds(5);

    @TempDir Path dir;
    private final AtomicLong nanos = new AtomicLong();

    @Test
    void waitsWhileTheOtherStoresRunUntilTheReplicaHasRejoined() {
        try (TestStores stores = new TestStores(dir, 1, 2, 3)) {
            StoreNode node = stores.start(1);
            listAsRunning(stores, 2, 3);
            ReadinessCheck check = check(stores, node);

            nanos.addAndGet(Duration.ofHours(1).toNanos());
            assertThat(check.isReady()).isFalse();
            assertThat(check.describePending()).isEqualTo("region 1 to find a leader");

            stores.start(2);
            await().atMost(TestStores.DEADLINE).until(check::isReady);
            RegionPeer region = node.regions().iterator().next();
            assertThat(region.state().leader()).isNotNull();
        }
    }

    @Test
    void doesNotWaitForARegionWhoseMajorityIsDown() {
        try (TestStores stores = new TestStores(dir, 1, 2, 3)) {
            ReadinessCheck check = check(stores, stores.start(1));
            listAsRunning(stores, 2);
            stores.pd().stopped.add(2L);

            nanos.addAndGet(GRACE.toNanos() - 1);
            assertThat(check.isReady()).isFalse();
            nanos.addAndGet(GRACE.toNanos());
            assertThat(check.isReady()).isTrue();
        }
    }

    @Test
    void waitsLongerButNotForeverForAMinimalQuorum() {
        try (TestStores stores = new TestStores(dir, 1, 2, 3)) {
            ReadinessCheck check = check(stores, stores.start(1));
            listAsRunning(stores, 2);

            nanos.addAndGet(2 * GRACE.toNanos());
            assertThat(check.isReady()).isFalse();
            nanos.addAndGet(4 * GRACE.toNanos());
            assertThat(check.isReady()).isTrue();
        }
    }

    @Test
    void doesNotWaitForAReplicaThatWasRemoved() {
        try (TestStores stores = new TestStores(dir, 1, 2, 3)) {
            ReadinessCheck check = check(stores, stores.start(1));
            listAsRunning(stores, 2, 3);
            Region.Builder without = stores.pdDescriptor().toBuilder().removePeers(0);
            without.getEpochBuilder().setConfVersion(2);
            stores.pd()
                    .regionHeartbeat(
                            RegionHeartbeatRequest.newBuilder().setRegion(without).build());

            nanos.addAndGet(GRACE.toNanos());
            assertThat(check.isReady()).isTrue();
        }
    }

    @Test
    void storeWithoutRegionsIsReadyImmediately() {
        try (TestStores stores = new TestStores(dir, 2)) {
            assertThat(check(stores, stores.start(1)).isReady()).isTrue();
        }
    }

    private ReadinessCheck check(TestStores stores, StoreNode node) {
        return new ReadinessCheck(node, stores.pd(), GRACE, nanos::get);
    }

    /** Makes stores appear to be running, although they cannot be reached. */
    private static void listAsRunning(TestStores stores, long... ids) {
        for (long id : ids) {
            stores.pd().listedOnly.add(id);
        }
    }
}

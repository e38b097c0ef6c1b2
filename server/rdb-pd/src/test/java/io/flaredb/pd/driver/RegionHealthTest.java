package io.flaredb.pd.driver;

import static io.flaredb.proto.pd.RegionHealth.REGION_HEALTH_HEALTHY;
import static io.flaredb.proto.pd.RegionHealth.REGION_HEALTH_UNAVAILABLE;
import static io.flaredb.proto.pd.RegionHealth.REGION_HEALTH_UNDER_REPLICATED;
import static io.flaredb.proto.pd.RegionHealth.REGION_HEALTH_UNSPECIFIED;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.pd.heartbeat.RegionStatsCache;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.StoreStats;
import io.flaredb.proto.pd.TrafficRates;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

/** Tests the health that the placement driver derives from heartbeats. Store 1 is the leader. */
class RegionHealthTest {
    private static final Region REGION =
            Region.newBuilder().setId(7).addAllPeers(List.of(peer(1), peer(2), peer(3))).build();

    private final AtomicLong nanos = new AtomicLong();
    private final RegionStatsCache cache = new RegionStatsCache(nanos::get, Duration.ofSeconds(10));

    @Test
    void healthIsUnknownUntilTheFirstHeartbeat() {
        assertThat(route(3).getHealth()).isEqualTo(REGION_HEALTH_UNSPECIFIED);
        assertThat(route(3).hasLeader()).isTrue();

        leaderReports();

        assertThat(route(3).getHealth()).isEqualTo(REGION_HEALTH_HEALTHY);
        assertThat(route(3).getProblem()).isEmpty();
    }

    @Test
    void missingOrUnresponsiveReplicaMakesTheRegionUnderReplicated() {
        leaderReports();
        assertThat(route(5).getHealth()).isEqualTo(REGION_HEALTH_UNDER_REPLICATED);
        assertThat(route(5).getProblem()).isEqualTo("3 of 5 replicas can store writes");

        leaderReports(peer(3).getId());
        assertThat(route(3).getHealth()).isEqualTo(REGION_HEALTH_UNDER_REPLICATED);
        assertThat(route(3).getProblem())
                .isEqualTo("2 of 3 replicas can store writes; no response from store 3");
    }

    @Test
    void regionWithoutAWritableMajorityIsUnavailable() {
        leaderReports(peer(3).getId());
        cache.update(StoreHeartbeatRequest.newBuilder().setStoreId(2).build());

        assertThat(route(3).getHealth()).isEqualTo(REGION_HEALTH_UNAVAILABLE);
        assertThat(route(3).getProblem()).endsWith("the disk is full or failing on store 2");
    }

    @Test
    void leaderThatStepsDownIsRemovedUntilTheNextLeaderReports() {
        leaderReports();
        reportsNoLeader(1);

        assertThat(route(3).getHealth()).isEqualTo(REGION_HEALTH_UNAVAILABLE);
        assertThat(route(3).hasLeader()).isFalse();

        leaderReports();
        assertThat(route(3).getHealth()).isEqualTo(REGION_HEALTH_HEALTHY);
    }

    @Test
    void followerWithoutALeaderCountsOnlyIfTheLeaderIsSilent() {
        leaderReports();
        reportsNoLeader(2);
        assertThat(route(3).hasLeader()).isTrue();

        advance(Duration.ofSeconds(4));
        assertThat(route(3).hasLeader()).isFalse();
    }

    @Test
    void regionWithoutAnyHeartbeatsBecomesUnavailable() {
        leaderReports();
        advance(Duration.ofSeconds(11));

        assertThat(route(3).getHealth()).isEqualTo(REGION_HEALTH_UNAVAILABLE);
        assertThat(route(3).getProblem()).contains("no leader", "stores 1, 2, 3");
    }

    private void leaderReports(Long... unresponsivePeerIds) {
        advance(Duration.ofMillis(1));
        cache.update(
                RegionHeartbeatRequest.newBuilder()
                        .setRegion(REGION)
                        .addAllUnresponsivePeerIds(List.of(unresponsivePeerIds))
                        .build(),
                TrafficRates.getDefaultInstance());
    }

    private void reportsNoLeader(long storeId) {
        advance(Duration.ofMillis(1));
        cache.update(
                StoreHeartbeatRequest.newBuilder()
                        .setStoreId(storeId)
                        .setStats(StoreStats.newBuilder().setWritable(true))
                        .addLeaderlessRegionIds(REGION.getId())
                        .build());
    }

    private void advance(Duration time) {
        nanos.addAndGet(time.toNanos());
    }

    private RegionRoute route(int configuredReplicas) {
        RegionRoute.Builder route = RegionRoute.newBuilder().setRegion(REGION).setLeader(peer(1));
        cache.addTo(route, configuredReplicas);
        return route.build();
    }

    private static Peer peer(long storeId) {
        return Peer.newBuilder().setId(10 + storeId).setStoreId(storeId).build();
    }
}

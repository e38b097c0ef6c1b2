package io.flaredb.client.internal.remote;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.admin.ConsistencyReport;
import io.flaredb.client.scripted.ReplicatedFixture;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.region.GetHashResponse;
import io.grpc.Status;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Administrative requests are sent to the region's current leader. */
class RegionAdminTest extends ReplicatedFixture {
    private static final GetHashResponse CHECK =
            GetHashResponse.newBuilder()
                    .setIndex(70)
                    .setChecksum(-7)
                    .setRawKeys(3)
                    .setCasKeys(4)
                    .build();

    @BeforeEach
    void describe() {
        firstRegions.region = placement.routes.get(0).getRegion();
        firstRegions.check = CHECK;
        secondRegions.check = CHECK;
        thirdRegions.check = CHECK;
    }

    @Test
    void sendsChangesToLeader() {
        db.cluster().transferLeader(1, 2);
        db.cluster().addPeer(1, 4);
        db.cluster().removePeer(1, 3);

        assertThat(firstRegions.requests).containsExactly("transfer 2", "add 4", "remove 3");
        assertThat(firstRegions.contexts).allMatch(context -> context.getRegionId() == 1);
    }

    @Test
    void followsTheLeader() {
        firstRegions.rejection = notLeader(3);
        db.cluster().transferLeader(1, 2);

        assertThat(firstRegions.requests).isEmpty();
        assertThat(thirdRegions.requests).containsExactly("transfer 2");
    }

    @Test
    void rejectsUnknownRegion() {
        assertThatThrownBy(() -> db.cluster().addPeer(9, 1))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessage("region 9 does not exist");
    }

    @Test
    void reportsLeadersRejectionReason() {
        firstRegions.failure = Status.INVALID_ARGUMENT.withDescription("store 2 has a peer");
        assertThatThrownBy(() -> db.cluster().addPeer(1, 2))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessage("store 2 has a peer");
    }

    @Test
    void mergeStartsAgainIfASchedulerHasMovedAReplicaMeanwhile() {
        RegionRoute.Builder left = placement.routes.getFirst().toBuilder();
        RegionRoute.Builder right = left.clone();
        left.getRegionBuilder().setEndKey(ByteString.copyFromUtf8("m")).removePeers(2);
        right.getRegionBuilder().setId(2).setStartKey(ByteString.copyFromUtf8("m"));
        placement.routes = List.of(left.build(), right.build());
        right.getRegionBuilder().removePeers(2).getEpochBuilder().setConfVersion(9);
        List<RegionRoute> moved = List.of(left.build(), right.build());
        firstRegions.failure = Status.INVALID_ARGUMENT.withDescription("the only replica");
        firstRegions.beforeFailure =
                () -> {
                    placement.routes = moved;
                    firstRegions.failure = null;
                };

        assertThat(db.cluster().mergeRegions(1, 2)).isEqualTo(1);

        assertThat(firstRegions.requests).containsExactly("remove 3", "merge 2");
    }

    @Test
    void reportsUnknownOutcomeOfSentChange() {
        firstRegions.failure = Status.UNAVAILABLE.withDescription("store 4 does not catch up");
        assertThatThrownBy(() -> db.cluster().addPeer(1, 4))
                .isInstanceOf(OutcomeUnknownException.class)
                .hasMessage(
                        "the change was sent and may have happened, or may still happen: store 1 at"
                                + " %s is unavailable: store 4 does not catch up",
                        storeServer.address());
        assertThat(firstRegions.requests).hasSize(1);
    }

    @Test
    void reportsUnknownOutcomeOfAChangeWhoseCallerIsInterrupted() {
        CompletableFuture<Boolean> callerLeft = new CompletableFuture<>();
        Thread caller = Thread.currentThread();
        firstRegions.failure = Status.UNAVAILABLE;
        firstRegions.beforeFailure =
                () -> {
                    caller.interrupt();
                    callerLeft.join();
                };
        try {
            assertThatThrownBy(() -> db.cluster().addPeer(1, 4))
                    .isInstanceOf(OutcomeUnknownException.class)
                    .hasMessageStartingWith("interrupted while waiting for the response");
            assertThat(Thread.interrupted()).isTrue();
        } finally {
            callerLeft.complete(true);
        }
    }

    @Test
    void reportsConsistentReplicas() {
        ConsistencyReport check = db.cluster().checkRegion(1);

        assertThat(check.index()).isEqualTo(70);
        assertThat(check.replicas())
                .containsExactly(
                        new ConsistencyReport.Computed(1, -7, 3, 4),
                        new ConsistencyReport.Computed(2, -7, 3, 4),
                        new ConsistencyReport.Computed(3, -7, 3, 4));
        assertThat(check.isConsistent()).isTrue();
        assertThat(secondRegions.checked).containsExactly(firstRegions.region.getPeers(1));
    }

    @Test
    void findsAReplicaThatDiffers() {
        thirdRegions.check = CHECK.toBuilder().setChecksum(8).build();

        ConsistencyReport check = db.cluster().checkRegion(1);

        assertThat(check.replicas().get(2)).isEqualTo(new ConsistencyReport.Computed(3, 8, 3, 4));
        assertThat(check.isConsistent()).isFalse();
    }

    @Test
    void doesNotCompareChecksumsFromDifferentLogIndexes() {
        thirdRegions.check = CHECK.toBuilder().setIndex(71).build();

        ConsistencyReport check = db.cluster().checkRegion(1);

        assertThat(check.replicas().get(2))
                .isEqualTo(
                        new ConsistencyReport.Missing(
                                3,
                                "computed its checksum at log index 71, but another replica used index 70"));
        assertThat(check.isConsistent()).isFalse();
    }

    @Test
    void reportsUnreachableReplicaAsMissing() {
        secondServer.stop();

        ConsistencyReport check = db.cluster().checkRegion(1);

        assertThat(check.replicas().get(0)).isEqualTo(new ConsistencyReport.Computed(1, -7, 3, 4));
        assertThat(check.replicas().get(1))
                .isInstanceOfSatisfying(
                        ConsistencyReport.Missing.class,
                        missing ->
                                assertThat(missing.reason())
                                        .startsWith("store 2 at " + secondServer.address())
                                        .contains("cannot be reached: connection refused"));
        assertThat(check.isConsistent()).isFalse();
    }

    @Test
    void reportsSlowReplicaAsMissingBeforeDeadline() {
        db.cluster().checkRegion(1); // opens the connections
        secondRegions.check = null;

        ConsistencyReport check = shortTimeoutClient().cluster().checkRegion(1);

        assertThat(check.replicas())
                .containsExactly(
                        new ConsistencyReport.Computed(1, -7, 3, 4),
                        new ConsistencyReport.Missing(
                                2, "store 2 at " + secondServer.address() + " has not responded"),
                        new ConsistencyReport.Computed(3, -7, 3, 4));
    }
}

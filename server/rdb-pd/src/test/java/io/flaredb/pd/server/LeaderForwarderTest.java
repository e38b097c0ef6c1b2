package io.flaredb.pd.server;

import static io.flaredb.pd.testing.ThreeMembers.eventually;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.pd.PdOptions;
import io.flaredb.pd.testing.ThreeMembers;
import io.flaredb.proto.pd.GetClusterInfoRequest;
import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.proto.pd.GetTsoResponse;
import io.flaredb.proto.pd.ListStoresRequest;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.stub.BlockingClientCall;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Calls member 2 without the header that disables forwarding. Member 1 is the first leader. */
@SuppressWarnings("NullAway.Init")
class LeaderForwarderTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final GetTsoRequest ONE = GetTsoRequest.newBuilder().setCount(1).build();

    private ThreeMembers pd;
    private ManagedChannel channel;

    @BeforeEach
    void start(@TempDir Path directory) {
        pd = ThreeMembers.start(directory, PdOptions.defaults().withElectionTimeout(TIMEOUT));
        channel =
                Grpc.newChannelBuilder(
                                pd.address(2).toString(), InsecureChannelCredentials.create())
                        .build();
    }

    @AfterEach
    void stop() {
        channel.shutdownNow();
        pd.close();
    }

    @Test
    void followerForwardsCallsAndFollowsTheLeader() throws Exception {
        long before = pd.stub(1).getTso(ONE).getFirst();
        assertThat(follower().getTso(ONE).getFirst()).isGreaterThan(before);
        assertThat(follower().listStores(ListStoresRequest.getDefaultInstance()).getClusterId())
                .isEqualTo(pd.node(1).clusterId());
        assertThatThrownBy(() ->
                        follower()
                                .listStores(ListStoresRequest.newBuilder().setClusterId(7).build()))
                .hasMessageContaining("FAILED_PRECONDITION: the request is for cluster 7");
        assertThat(
                        follower()
                                .getClusterInfo(GetClusterInfoRequest.getDefaultInstance())
                                .getResponder()
                                .getId())
                .isEqualTo(2);

        var stream = follower().streamTso();
        for (int count = 1; count <= 100; count++) {
            stream.write(GetTsoRequest.newBuilder().setCount(count).build());
        }
        stream.halfClose();
        for (int count = 1; count <= 100; count++) {
            assertThat(stream.read()).returns(count, GetTsoResponse::getCount);
        }
        assertThat(stream.read()).isNull();

        pd.transferLeadershipTo(3);
        long latest = pd.stub(3).getTso(ONE).getFirst();
        eventually().until(() -> follower().getTso(ONE).getFirst() > latest);
    }

    @Test
    void limitsTheCallsAndClosesItsStreamsAtShutdown() throws Exception {
        List<BlockingClientCall<GetTsoRequest, GetTsoResponse>> streams = new ArrayList<>();
        for (int i = 0; i < LeaderForwarder.MAX_CALLS; i++) {
            streams.add(follower().streamTso());
        }
        streams.getLast().write(ONE);
        assertThat(streams.getLast().read()).isNotNull();
        assertThatThrownBy(() -> follower().getTso(ONE)).hasMessageContaining("RESOURCE_EXHAUSTED");

        streams.removeLast().cancel("no longer needed", null);
        eventually().untilAsserted(() -> follower().getTso(ONE));

        pd.stop(2);
        assertThatThrownBy(streams.getLast()::read).hasMessageContaining("shutting down");
    }

    private PlacementDriverGrpc.PlacementDriverBlockingV2Stub follower() {
        return PlacementDriverGrpc.newBlockingV2Stub(channel).withDeadlineAfter(TIMEOUT);
    }
}

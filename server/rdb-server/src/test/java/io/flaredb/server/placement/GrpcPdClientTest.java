package io.flaredb.server.placement;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.PdRedirect;
import io.flaredb.proto.pd.AllocatePeerIdRequest;
import io.flaredb.proto.pd.AllocatePeerIdResponse;
import io.flaredb.proto.pd.GetClusterInfoRequest;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PdMember;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests how a store follows the leader of three scripted PD members. */
class GrpcPdClientTest {
    private static final long CLUSTER = 77;

    private final List<ScriptedMember> members = new CopyOnWriteArrayList<>();
    private volatile long leaderId = 1;
    private GrpcPdClient client;

    /** A member that responds to AllocatePeerId with its own ID. */
    private final class ScriptedMember extends PlacementDriverGrpc.PlacementDriverImplBase {
        final long id;
        final Server server;
        final PdMember member;
        volatile boolean paused;

        ScriptedMember(long id) throws IOException {
            this.id = id;
            InetSocketAddress any = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
            server = NettyServerBuilder.forAddress(any).addService(this).build().start();
            member =
                    PdMember.newBuilder()
                            .setId(id)
                            .setAddress("127.0.0.1:" + server.getPort())
                            .build();
        }

        @Override
        public void getClusterInfo(
                GetClusterInfoRequest request, StreamObserver<GetClusterInfoResponse> out) {
            if (!paused) {
                out.onNext(
                        GetClusterInfoResponse.newBuilder()
                                .setClusterId(CLUSTER)
                                .addAllMembers(members.stream().map(each -> each.member).toList())
                                .setLeaderId(leaderId)
                                .setResponder(member)
                                .build());
                out.onCompleted();
            }
        }

        @Override
        public void allocatePeerId(
                AllocatePeerIdRequest request, StreamObserver<AllocatePeerIdResponse> out) {
            if (paused) {
                return;
            }
            if (leaderId != id) {
                out.onError(PdRedirect.to("", "not the leader"));
                return;
            }
            out.onNext(AllocatePeerIdResponse.newBuilder().setPeerId(id).build());
            out.onCompleted();
        }
    }

    @BeforeEach
    void connectToTheFirstMember() throws IOException {
        for (long id = 1; id <= 3; id++) {
            members.add(new ScriptedMember(id));
        }
        HostAndPort first = HostAndPort.parse(members.getFirst().member.getAddress());
        client = new GrpcPdClient(List.of(first), InsecureChannelCredentials.create());
        client.bind(CLUSTER);
        assertServedBy(1);
    }

    @AfterEach
    void stop() {
        client.close();
        members.forEach(member -> member.server.shutdownNow());
    }

    /** Repeats the call as a store does, because a search can time out on a loaded machine. */
    private void assertServedBy(long member) {
        await().pollInSameThread()
                .ignoreExceptionsMatching(e -> e instanceof PdException pd && pd.isRetryable())
                .untilAsserted(() -> assertThat(client.allocatePeerId(CLUSTER)).isEqualTo(member));
    }

    @Test
    void followsALeadershipTransfer() {
        leaderId = 3;

        assertServedBy(3);
    }

    @Test
    void survivesTheLossOfItsOnlyEndpoint() throws InterruptedException {
        members.getFirst().server.shutdownNow().awaitTermination();
        leaderId = 2;

        assertServedBy(2);
    }

    @Test
    void leavesAPausedLeaderThatHasBeenReplaced() {
        members.getFirst().paused = true;
        leaderId = 2;

        assertServedBy(2);
    }

    @Test
    void failsRetryablyDuringAnElection() {
        leaderId = 0;

        assertThatThrownBy(() -> client.allocatePeerId(CLUSTER))
                .isInstanceOfSatisfying(
                        PdException.class, e -> assertThat(e.isRetryable()).isTrue())
                .hasMessageContaining("knows no leader");
    }
}

package io.flaredb.rpc.address;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.assertThatNoException;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.node.AddressProbeGrpc;
import io.flaredb.proto.node.CheckAddressRequest;
import io.flaredb.proto.node.CheckAddressResponse;
import io.flaredb.proto.node.IdentifyRequest;
import io.flaredb.rpc.RpcServer;
import io.grpc.BindableService;
import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.grpc.MethodDescriptor;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class AddressVerifierTest {
    private static final ChannelCredentials PLAINTEXT = InsecureChannelCredentials.create();
    private static final HostAndPort CLOSED = HostAndPort.parse("127.0.0.1:1");
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private final List<RpcServer> servers = new ArrayList<>();
    private final AddressVerifier verifier = new AddressVerifier(PLAINTEXT);
    private final HostAndPort self = serve(verifier.service());
    private final HostAndPort wildcard = new HostAndPort("0.0.0.0", self.port());

    @AfterEach
    void stop() {
        servers.forEach(RpcServer::close);
    }

    @Test
    void callbackDistinguishesTheServerFromAnotherServerAndAClosedPort() {
        HostAndPort peer = serve(new AddressVerifier(PLAINTEXT).service());
        long serverId =
                call(
                                self,
                                AddressProbeGrpc.getIdentifyMethod(),
                                IdentifyRequest.getDefaultInstance())
                        .getServerId();

        assertThat(check(peer, self, serverId)).isEmpty();
        assertThat(check(peer, peer, serverId)).isEqualTo("another server responds there");
        assertThat(check(peer, CLOSED, serverId)).isEqualTo("connection refused");
    }

    @Test
    void acceptsAnAddressThatOnlyAPeerCanReach() {
        List<HostAndPort> peers = List.of(peerThatReports("no response"), peerThatReports(""));

        assertThat(verifier.findProblem(new ServerAddress(self, CLOSED), peers)).isNull();
    }

    @Test
    void rejectsAnAddressThatNoPeerCanReach() {
        HostAndPort peer = peerThatReports("connection refused");

        assertThatExceptionOfType(AdvertisedAddressException.class)
                .isThrownBy(
                        () -> verifier.verify(ServerAddress.of(self), List.of(peer), Duration.ZERO))
                .withMessageContainingAll(
                        "advertised address " + self, "from " + peer, "connection refused");
    }

    @Test
    void repeatsACheckThatTimesOutBeyondTheRetryTimeout() {
        HostAndPort slowPeer = peerThatReports("no response", "no response", "no response", "");

        assertThatNoException()
                .isThrownBy(() ->
                        verifier.verify(
                                ServerAddress.of(self), List.of(slowPeer), Duration.ofMillis(1)));
    }

    @Test
    void rejectsAnAddressThatNeverResponds() {
        List<HostAndPort> peers = List.of(peerThatReports("no response"));

        assertThatExceptionOfType(AdvertisedAddressException.class)
                .isThrownBy(
                        () -> verifier.verify(ServerAddress.of(self), peers, Duration.ofMillis(1)))
                .withMessageContaining("no response");
    }

    @Test
    void withoutPeersRejectsOnlyWhatNatCannotExplain() {
        HostAndPort other = serve(new AddressVerifier(PLAINTEXT).service());
        List<HostAndPort> sameProcess = List.of(other);

        assertThat(verifier.findProblem(new ServerAddress(wildcard, self), List.of())).isNull();
        assertThat(verifier.findProblem(new ServerAddress(wildcard, CLOSED), sameProcess)).isNull();
        assertThat(verifier.findProblem(new ServerAddress(wildcard, other), List.of()))
                .contains("another server responds there");
        assertThat(verifier.findProblem(new ServerAddress(self, CLOSED), List.of()))
                .contains("connection refused");
    }

    private static String check(HostAndPort peer, HostAndPort address, long serverId) {
        CheckAddressRequest request =
                CheckAddressRequest.newBuilder()
                        .setAddress(address.toString())
                        .setServerId(serverId)
                        .build();
        return call(peer, AddressProbeGrpc.getCheckAddressMethod(), request).getProblem();
    }

    private static <Q, R> R call(HostAndPort address, MethodDescriptor<Q, R> method, Q request) {
        return Objects.requireNonNull(
                OneShotCall.start(address, PLAINTEXT, method, request, TIMEOUT).await());
    }

    /** Stands for a server in another network, whose view differs from this process's. */
    private HostAndPort peerThatReports(String... problems) {
        AtomicInteger calls = new AtomicInteger();
        return serve(
                new AddressProbeGrpc.AddressProbeImplBase() {
                    @Override
                    public void checkAddress(
                            CheckAddressRequest request, StreamObserver<CheckAddressResponse> out) {
                        String problem =
                                problems[Math.min(calls.getAndIncrement(), problems.length - 1)];
                        out.onNext(CheckAddressResponse.newBuilder().setProblem(problem).build());
                        out.onCompleted();
                    }
                });
    }

    private HostAndPort serve(BindableService service) {
        RpcServer server =
                RpcServer.start(
                        HostAndPort.parse("127.0.0.1:0"),
                        InsecureServerCredentials.create(),
                        List.of(service),
                        Duration.ZERO);
        servers.add(server);
        return server.address();
    }
}

package io.flaredb.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.TlsFailure;
import io.flaredb.net.tls.PeerTrustMonitor;
import io.flaredb.rpc.address.OneShotCall;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testcerts.TestCertificates.Identity;
import io.grpc.CallOptions;
import io.grpc.ChannelCredentials;
import io.grpc.ClientCall;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.ServerCredentials;
import io.grpc.Status;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthCheckResponse;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.security.cert.Certificate;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLSession;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class TlsServerTest {
    private static final Duration DEADLINE = Duration.ofSeconds(30);

    private final TestCertificates certificates;
    private final List<RpcServer> servers = new ArrayList<>();
    private final List<ManagedChannel> channels = new ArrayList<>();

    TlsServerTest(@TempDir Path directory) {
        certificates = new TestCertificates(directory);
    }

    @AfterEach
    void close() {
        channels.forEach(ManagedChannel::shutdownNow);
        servers.forEach(RpcServer::close);
    }

    @Test
    void namesWhyTheServerRejectsAClient() {
        RpcServer server = start(certificates.node().serverCredentials());

        assertThat(call(server, certificates.anonymous()).isOk()).isTrue();
        assertThat(call(server, certificates.client("root").channelCredentials()).isOk()).isTrue();
        assertFails(server, InsecureChannelCredentials.create(), TlsFailure.SERVER_REQUIRES_TLS);
        assertFails(
                server,
                certificates.foreign().node().channelCredentials(),
                TlsFailure.CLIENT_NOT_TRUSTED);
        assertFails(
                server,
                certificates.expiredClient("root").channelCredentials(),
                TlsFailure.CLIENT_EXPIRED);
    }

    @Test
    void onlyANodeCertificateGivesAccessToTheLoopsForServers() {
        RpcServer server = start(certificates.node().serverCredentials());
        assertServedWhileBlocked(
                connect(server, certificates.client("root")), server.loops().peerGroup());
        assertServedWhileBlocked(connect(server, certificates.node()), server.loops().group());
    }

    private static void assertServedWhileBlocked(ManagedChannel channel, EventLoopGroup loops) {
        var health = HealthGrpc.newBlockingStub(channel).withDeadlineAfter(DEADLINE);
        var request = HealthCheckRequest.getDefaultInstance();
        var response = health.check(request);
        CompletableFuture<Boolean> unblocked = new CompletableFuture<>();
        loops.forEach(loop -> loop.execute(unblocked::join));
        try {
            for (int i = 0; i < 3; i++) {
                assertThat(health.check(request)).isEqualTo(response);
            }
        } finally {
            unblocked.complete(true);
        }
    }

    @Test
    void tellsAnHttp1ClientWhereTheEtcdApiIs() throws Exception {
        RpcServer server = start(certificates.node().serverCredentials());
        var request =
                HttpRequest.newBuilder(URI.create("https://" + server.address() + "/version"))
                        .timeout(DEADLINE)
                        .build();

        try (HttpClient http =
                HttpClient.newBuilder()
                        .version(HttpClient.Version.HTTP_1_1)
                        .sslContext(certificates.client("root").load().sslContext())
                        .build()) {
            assertThat(http.send(request, HttpResponse.BodyHandlers.ofString()).body())
                    .contains("--etcd-addr");
        }
    }

    @Test
    void namesWhyAClientRejectsTheServer() {
        ChannelCredentials client = certificates.node().channelCredentials();

        assertFails(
                start(InsecureServerCredentials.create()), client, TlsFailure.SERVER_WITHOUT_TLS);
        assertFails(
                start(certificates.foreign().node().serverCredentials()),
                client,
                TlsFailure.SERVER_NOT_TRUSTED);
        assertFails(
                start(certificates.expiredNode().serverCredentials()),
                client,
                TlsFailure.SERVER_EXPIRED);
        assertFails(
                start(certificates.node(List.of("db1")).serverCredentials()),
                client,
                TlsFailure.WRONG_HOST);
    }

    @Test
    void userCannotImpersonateAServerThatHasItsName() {
        RpcServer server = start(certificates.client("localhost").serverCredentials());
        HostAndPort byName = new HostAndPort("localhost", server.address().port());

        assertThat(TlsFailure.of(call(byName, certificates.anonymous())))
                .isEqualTo(TlsFailure.SERVER_NOT_TRUSTED);
    }

    @Test
    void nodeReachesItselfAtAnAddressThatItsCertificateLacks() {
        var files = certificates.node(List.of("db1")).load();

        assertThat(call(start(files.serverCredentials()), files.channelCredentials()).isOk())
                .isTrue();
    }

    /** A resumed TLS session would keep the old certificates. */
    @Test
    void reconnectionUsesTheRenewedCertificates() throws Exception {
        Identity node = certificates.node();
        ManagedChannel channel =
                connect(start(node.serverCredentials()), certificates.client("root"));
        assertThat(new Watch(channel).serverCertificate()).isEqualTo(node.certificate());

        certificates.renew(node);
        channel.enterIdle();

        assertThat(new Watch(channel).serverCertificate()).isEqualTo(node.certificate());
    }

    @Test
    void removingACaClosesOnlyItsConnections() throws Exception {
        Identity node = certificates.node();
        Identity old = certificates.client("old");
        RpcServer server = start(node.serverCredentials());
        ManagedChannel oldChannel = connect(server, old);
        Watch oldWatch = new Watch(oldChannel);
        certificates.addCa();
        certificates.renew(node);
        Watch newWatch = new Watch(connect(server, certificates.client("new")));

        certificates.removeOldCas();

        assertFails(server, old.channelCredentials(), TlsFailure.CLIENT_NOT_TRUSTED);
        await().atMost(DEADLINE).until(oldWatch.closed::isDone);
        assertThat(newWatch.closed).isNotDone();
    }

    @Test
    void connectionIsReplacedBeforeItsCertificateExpires() throws Exception {
        RpcServer server = start(certificates.node().serverCredentials());
        Identity client =
                certificates.client("root", PeerTrustMonitor.EXPIRY_MARGIN.plusSeconds(2));
        ManagedChannel channel = connect(server, client);
        Watch watch = new Watch(channel);
        certificates.renew(client);

        await().atMost(DEADLINE).until(watch.closed::isDone);

        assertThat(new Watch(channel).session().getLocalCertificates()[0])
                .isEqualTo(client.certificate());
    }

    private RpcServer start(ServerCredentials credentials) {
        RpcServer server =
                RpcServer.start(HostAndPort.parse("127.0.0.1:0"), credentials, List.of(), DEADLINE);
        servers.add(server);
        return server;
    }

    private ManagedChannel connect(RpcServer server, Identity identity) {
        ManagedChannel channel =
                RpcChannel.to(server.address(), identity.channelCredentials()).build();
        channels.add(channel);
        return channel;
    }

    private static void assertFails(
            RpcServer server, ChannelCredentials client, TlsFailure expected) {
        Status status = call(server, client);
        assertThat(TlsFailure.of(status)).as("%s", status).isEqualTo(expected);
    }

    private static Status call(RpcServer server, ChannelCredentials client) {
        return call(server.address(), client);
    }

    private static Status call(HostAndPort address, ChannelCredentials client) {
        return OneShotCall.start(
                        address,
                        client,
                        HealthGrpc.getCheckMethod(),
                        HealthCheckRequest.getDefaultInstance(),
                        DEADLINE)
                .status();
    }

    /** An established stream that never ends by itself. */
    private static final class Watch extends ClientCall.Listener<HealthCheckResponse> {
        private final ClientCall<HealthCheckRequest, HealthCheckResponse> call;
        private final CompletableFuture<Boolean> opened = new CompletableFuture<>();
        private final CompletableFuture<Status> closed = new CompletableFuture<>();

        Watch(ManagedChannel channel) throws Exception {
            call = channel.newCall(HealthGrpc.getWatchMethod(), CallOptions.DEFAULT);
            call.start(this, new Metadata());
            call.sendMessage(HealthCheckRequest.getDefaultInstance());
            call.halfClose();
            call.request(1);
            opened.get(DEADLINE.toSeconds(), TimeUnit.SECONDS);
        }

        SSLSession session() {
            return Objects.requireNonNull(
                    call.getAttributes().get(Grpc.TRANSPORT_ATTR_SSL_SESSION));
        }

        Certificate serverCertificate() throws Exception {
            return session().getPeerCertificates()[0];
        }

        @Override
        public void onMessage(HealthCheckResponse message) {
            opened.complete(true);
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            opened.completeExceptionally(status.asException());
            closed.complete(status);
        }
    }
}

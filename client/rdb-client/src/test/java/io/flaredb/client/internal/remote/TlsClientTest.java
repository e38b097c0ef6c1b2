package io.flaredb.client.internal.remote;

import static io.flaredb.client.scripted.SingleStoreFixture.KEY;
import static io.flaredb.client.scripted.SingleStoreFixture.LONG_TIMEOUT;
import static io.flaredb.client.scripted.SingleStoreFixture.VALUE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.AccessDeniedException.Reason;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.scripted.ScriptedDeadlines;
import io.flaredb.client.scripted.ScriptedPlacementDriver;
import io.flaredb.client.scripted.ScriptedServer;
import io.flaredb.client.scripted.ScriptedStore;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.flaredb.client.scripted.SilentHost;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testcerts.TestCertificates.Identity;
import io.grpc.BindableService;
import io.grpc.ChoiceChannelCredentials;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerCredentials;
import io.grpc.ServerInterceptor;
import io.grpc.ServerInterceptors;
import io.grpc.Status;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.Certificate;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;
import javax.net.ssl.SSLPeerUnverifiedException;
import javax.net.ssl.SSLSession;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests tokens, their rotation, and failed handshakes against scripted servers with real TLS. */
class TlsClientTest {
    private static final Metadata.Key<String> AUTHORIZATION =
            Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

    @TempDir Path directory;

    private final ScriptedPlacementDriver placement = new ScriptedPlacementDriver();
    private final ScriptedStore store = new ScriptedStore();
    private final List<AutoCloseable> resources = new ArrayList<>();

    /** The token or certificate of the last call, by method. */
    private final Map<String, Object> presented = new ConcurrentHashMap<>();

    /** The only token that the servers accept, or null if they accept every call. */
    private volatile @Nullable String validToken;

    private TestCertificates certificates;
    private ScriptedServer node;

    @BeforeEach
    void start() {
        certificates = new TestCertificates(directory);
        node = server(certificates.node().serverCredentials());
        placement.everythingOn(node.address());
    }

    @AfterEach
    void stop() throws Exception {
        for (int i = resources.size() - 1; i >= 0; i--) {
            resources.get(i).close();
        }
    }

    @Test
    void retriesEveryKindOfCallWhenTheTokenIsRevokedRightAfterItsReplacement() throws IOException {
        Path file = Files.writeString(directory.resolve("token"), "token-0\n");
        FlareDb db = connect(node.address(), tls().withTokenFile(file));
        List<Runnable> calls =
                List.of(
                        () -> db.cluster().regions(),
                        () -> db.tso().next(),
                        () -> db.raw().put(KEY, VALUE),
                        () -> db.raw().batchPut(Map.of(KEY, VALUE)));

        for (int i = 0; i < calls.size(); i++) {
            validToken = "token-" + (i + 1);
            Files.writeString(file, validToken + "\n");
            calls.get(i).run();
        }

        assertThat(store.raw).containsEntry(KEY, VALUE);
    }

    @Test
    void retriesCommandThatAnOpenStreamDeniesForThePreviousToken() {
        AtomicReference<String> token = new AtomicReference<>("old");
        FlareDb db = connect(node.address(), tls().withToken(token::get));
        db.raw().put(KEY, VALUE);

        token.set("new");
        store.then(new Step.Fail(Status.UNAUTHENTICATED));
        db.raw().put(KEY, VALUE);

        assertThat(presented).containsEntry("BatchCommands", "Bearer new");
    }

    @Test
    void reopensStreamsWhenTheTokenOrTheCertificateChanges() {
        AtomicReference<String> token = new AtomicReference<>("old");
        FlareDb withToken = connect(node.address(), tls().withToken(token::get));
        awaitStreamsWith(withToken, "Bearer old");
        token.set("new");
        awaitStreamsWith(withToken, "Bearer new");

        Identity alice = certificates.client("alice");
        FlareDb withCertificate =
                connect(node.address(), LONG_TIMEOUT.withCredentials(alice.channelCredentials()));
        awaitStreamsWith(withCertificate, alice.certificate());
        certificates.renew(alice);
        awaitStreamsWith(withCertificate, alice.certificate());
    }

    /** The client has no certificate, so the server has no reason to close its connections. */
    @Test
    void leavesAServerWhoseCaIsRemoved() {
        FlareDb db = connect(node.address(), tls());
        db.raw().put(KEY, VALUE);

        certificates.addCa();
        certificates.removeOldCas();

        await().atMost(Duration.ofSeconds(60))
                .untilAsserted(() ->
                        assertThatThrownBy(() -> db.raw().get(KEY))
                                .hasMessageContaining("is not from a trusted CA"));
    }

    @Test
    void readsATokenThatAnEditorHasSavedWithAByteOrderMark() throws IOException {
        Path file = Files.writeString(directory.resolve("token"), "\uFEFFvalid\r\n");
        validToken = "valid";

        assertThat(connect(node.address(), tls().withTokenFile(file)).raw().get(KEY)).isEmpty();
    }

    @Test
    void keepsTheTokenWhileItsFileIsEmptyOrMissing() throws IOException {
        Path file = Files.writeString(directory.resolve("token"), "valid");
        validToken = "valid";
        FlareDb db = connect(node.address(), tls().withTokenFile(file));

        Files.writeString(file, "");
        store.then(new Step.Fail(Status.PERMISSION_DENIED)); // makes the client read the file
        assertDenied(() -> db.raw().put(KEY, VALUE), Reason.PERMISSION_DENIED);
        Files.delete(file);
        store.then(new Step.Fail(Status.PERMISSION_DENIED));
        assertDenied(() -> db.raw().put(KEY, VALUE), Reason.PERMISSION_DENIED);

        db.raw().batchPut(Map.of(KEY, VALUE));
    }

    @Test
    void deniesEveryOperationWithAnInvalidTokenAlthoughOtherEndpointsAreDown() {
        validToken = "valid";
        ScriptedServer stopped = server(InsecureServerCredentials.create());
        stopped.stop();
        FlareDb db = connect(stopped.address() + "," + node.address(), tls().withToken("invalid"));

        assertDenied(() -> db.raw().get(KEY), Reason.UNAUTHENTICATED);
        assertDenied(() -> db.cas().put(KEY, 0, VALUE), Reason.UNAUTHENTICATED);
        assertDenied(() -> db.cas().update(KEY, current -> VALUE), Reason.UNAUTHENTICATED);
        assertDenied(() -> db.tso().next(), Reason.UNAUTHENTICATED);
        assertDenied(() -> db.cluster().health(), Reason.UNAUTHENTICATED);
        assertDenied(() -> db.cluster().removeStore(1), Reason.UNAUTHENTICATED);
    }

    @Test
    void deniesWithoutWaitingForAPausedEndpoint() throws IOException {
        validToken = "valid";
        ScriptedServer paused = server(InsecureServerCredentials.create());
        paused.stop();
        resources.add(new SilentHost(paused.port()));
        ScriptedServer second = server(certificates.node().serverCredentials());
        FlareDb db =
                connect(
                        String.join(",", paused.address(), node.address(), second.address()),
                        tls());

        assertDenied(() -> db.raw().get(KEY), Reason.UNAUTHENTICATED);
    }

    @Test
    void neverSendsOrPrintsATokenInPlaintext() {
        FlareDbOptions options = LONG_TIMEOUT.withToken("secret");
        assertThat(options.toString()).doesNotContain("secret");
        assertThatThrownBy(() -> options.withToken("secret\nline"))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessageNotContaining("secret");
        assertThatThrownBy(() -> connect(node.address(), options))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessageContaining("never sent without TLS");

        FlareDb disguised =
                connect(
                        server(InsecureServerCredentials.create()).address(),
                        options.withCredentials(
                                ChoiceChannelCredentials.create(
                                        InsecureChannelCredentials.create())));
        assertDenied(() -> disguised.raw().get(KEY), Reason.UNAUTHENTICATED);
        assertThat(presented).isEmpty();
    }

    @Test
    void failsWhenNoHandshakeCanSucceed() {
        FlareDb expired =
                connect(
                        node.address(),
                        LONG_TIMEOUT.withCredentials(
                                certificates.expiredClient("alice").channelCredentials()));
        assertDenied(() -> expired.raw().put(KEY, VALUE), Reason.TLS_HANDSHAKE);
        assertDenied(() -> expired.tso().next(), Reason.TLS_HANDSHAKE);
        for (Identity server :
                List.of(certificates.foreign().node(), certificates.node(List.of("other")))) {
            FlareDb db = connect(server(server.serverCredentials()).address(), tls());
            assertDenied(() -> db.raw().put(KEY, VALUE), Reason.TLS_HANDSHAKE);
        }
    }

    @Test
    void failsWhileTheOnlyReplicaHasABadCertificateAndRecoversAtOnce() {
        Identity identity = certificates.expiredNode();
        placement.everythingOn(server(identity.serverCredentials()).address());
        FlareDb db = connect(node.address(), tls());
        assertDenied(() -> db.raw().put(KEY, VALUE), Reason.TLS_HANDSHAKE);

        certificates.renew(identity);

        db.raw().put(KEY, VALUE);
    }

    @Test
    void avoidsOneNodeWithABadCertificate() {
        String bad = server(certificates.foreign().node().serverCredentials()).address();
        String second = server(certificates.node().serverCredentials()).address();
        placement.routes =
                List.of(ScriptedPlacementDriver.replicated(1, 1, bad, node.address(), second));
        FlareDb db = connect(String.join(",", bad, node.address(), second), tls());

        db.raw().put(KEY, VALUE);

        assertThat(db.tso().next()).isPositive();
    }

    private void awaitStreamsWith(FlareDb db, Object credential) {
        await().atMost(LONG_TIMEOUT.timeout())
                .untilAsserted(() -> {
                    db.raw().put(KEY, VALUE);
                    db.tso().next();
                    assertThat(presented)
                            .containsEntry("BatchCommands", credential)
                            .containsEntry("StreamTso", credential);
                });
    }

    private static void assertDenied(ThrowingCallable operation, Reason reason) {
        assertThatThrownBy(operation)
                .isInstanceOfSatisfying(
                        AccessDeniedException.class,
                        denied -> assertThat(denied.reason()).isEqualTo(reason));
    }

    private FlareDbOptions tls() {
        return LONG_TIMEOUT.withTls(certificates.ca());
    }

    private FlareDb connect(String endpoints, FlareDbOptions options) {
        FlareDb db = new ScriptedDeadlines().connect(endpoints, options);
        resources.add(db);
        return db;
    }

    private ScriptedServer server(ServerCredentials credentials) {
        ScriptedServer server =
                ScriptedServer.start(
                        credentials,
                        authenticated(placement),
                        authenticated(store),
                        authenticated(store.internalService()));
        resources.add(server);
        return server;
    }

    private BindableService authenticated(BindableService service) {
        return () -> ServerInterceptors.intercept(service, new TokenCheck());
    }

    private final class TokenCheck implements ServerInterceptor {
        @Override
        public <Q, R> ServerCall.Listener<Q> interceptCall(
                ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
            String header = headers.get(AUTHORIZATION);
            Object credential = header != null ? header : certificateOf(call);
            if (credential != null) {
                presented.put(
                        Objects.requireNonNull(call.getMethodDescriptor().getBareMethodName()),
                        credential);
            }
            String valid = validToken;
            if (valid != null && !("Bearer " + valid).equals(header)) {
                call.close(Status.UNAUTHENTICATED.withDescription("invalid token"), new Metadata());
                return new ServerCall.Listener<>() {};
            }
            return next.startCall(call, headers);
        }

        private static @Nullable Certificate certificateOf(ServerCall<?, ?> call) {
            SSLSession session = call.getAttributes().get(Grpc.TRANSPORT_ATTR_SSL_SESSION);
            try {
                return session == null ? null : session.getPeerCertificates()[0];
            } catch (SSLPeerUnverifiedException noCertificate) {
                return null;
            }
        }
    }
}

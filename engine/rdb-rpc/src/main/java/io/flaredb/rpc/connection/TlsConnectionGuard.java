package io.flaredb.rpc.connection;

import com.google.common.base.Throwables;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.net.connect.TlsFailure;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.net.tls.TlsMaterial;
import io.flaredb.rpc.auth.AuditLog;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.grpc.ServerCredentials;
import io.grpc.Status;
import io.grpc.TlsServerCredentials;
import io.grpc.netty.shaded.io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.shaded.io.grpc.netty.NettySslContextServerCredentials;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.buffer.Unpooled;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelInboundHandlerAdapter;
import io.grpc.netty.shaded.io.netty.handler.ssl.ApplicationProtocolConfig;
import io.grpc.netty.shaded.io.netty.handler.ssl.ApplicationProtocolConfig.SelectedListenerFailureBehavior;
import io.grpc.netty.shaded.io.netty.handler.ssl.ApplicationProtocolConfig.SelectorFailureBehavior;
import io.grpc.netty.shaded.io.netty.handler.ssl.ApplicationProtocolNames;
import io.grpc.netty.shaded.io.netty.handler.ssl.ClientAuth;
import io.grpc.netty.shaded.io.netty.handler.ssl.DelegatingSslContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.OpenSslCertificateException;
import io.grpc.netty.shaded.io.netty.handler.ssl.OpenSslSessionContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.ReferenceCountedOpenSslEngine;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContextBuilder;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslHandler;
import io.grpc.netty.shaded.io.netty.internal.tcnative.SSL;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLPeerUnverifiedException;
import javax.net.ssl.X509TrustManager;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reports a server's failed TLS handshakes, and keeps connections from outliving their peer's
 * certificate.
 *
 * <p>TLS verifies a certificate only in the handshake. The guard therefore closes a connection
 * shortly before the certificate expires, and when its CA is no longer trusted. The peer then
 * reconnects with its current certificate. Thread-safe.
 */
public final class TlsConnectionGuard {
    /** How long before a certificate's expiry its connections are closed. */
    public static final Duration EXPIRY_MARGIN = Duration.ofSeconds(15);

    /** How long calls may continue on a connection that is being closed. */
    private static final Duration GRACE = Duration.ofSeconds(3);

    private static final Logger LOG = LoggerFactory.getLogger(TlsConnectionGuard.class);

    private static final byte TLS_HANDSHAKE_RECORD = 0x16;

    private final TlsFiles files;
    private final TlsServerCredentials source;
    private final ServerCredentials credentials;
    private final AuditLog audit;
    private final Set<Peer> peers = ConcurrentHashMap.newKeySet();
    private final LogRateLimiter warnings = new LogRateLimiter();

    public TlsConnectionGuard(TlsFiles files, TlsServerCredentials credentials, AuditLog audit) {
        this.files = files;
        this.source = credentials;
        this.credentials =
                NettySslContextServerCredentials.create(
                        serverContext(credentials, ApplicationProtocolNames.HTTP_2));
        this.audit = audit;
    }

    /** Returns a guard, or null if the server's credentials do not come from {@link TlsFiles}. */
    public static @Nullable TlsConnectionGuard of(ServerCredentials credentials, AuditLog audit) {
        if (credentials instanceof TlsServerCredentials tls) {
            TlsFiles files = TlsFiles.sourceOf(tls);
            if (files != null) {
                return new TlsConnectionGuard(files, tls, audit);
            }
        }
        return null;
    }

    /** Returns the credentials that the server must use. */
    public ServerCredentials credentials() {
        return credentials;
    }

    /**
     * Returns a context for a port that serves gRPC and HTTP/1.1. It prefers the latter, because
     * gRPC clients offer only HTTP/2, and other clients offer both.
     */
    public SslContext newContextWithHttp1() {
        return serverContext(
                source, ApplicationProtocolNames.HTTP_1_1, ApplicationProtocolNames.HTTP_2);
    }

    /**
     * Returns a context without session resumption, for which gRPC has no option. A resumed session
     * would keep the certificates of its first handshake, even after a rotation.
     */
    static SslContext serverContext(TlsServerCredentials tls, String... protocols) {
        SslContext context;
        try {
            context =
                    GrpcSslContexts.configure(
                                    SslContextBuilder.forServer(
                                            Objects.requireNonNull(tls.getKeyManagers())
                                                    .getFirst()))
                            .trustManager(
                                    new ClientVerifier(
                                            (X509TrustManager)
                                                    Objects.requireNonNull(tls.getTrustManagers())
                                                            .getFirst()))
                            .applicationProtocolConfig(
                                    new ApplicationProtocolConfig(
                                            ApplicationProtocolConfig.Protocol.ALPN,
                                            SelectorFailureBehavior.NO_ADVERTISE,
                                            SelectedListenerFailureBehavior.ACCEPT,
                                            protocols))
                            .clientAuth(ClientAuth.OPTIONAL)
                            .protocols("TLSv1.3", "TLSv1.2")
                            .sessionTimeout(1) // for the JDK's TLS, on platforms without BoringSSL
                            .build();
        } catch (SSLException e) {
            throw new IllegalStateException("cannot initialize TLS", e);
        }
        if (context.sessionContext() instanceof OpenSslSessionContext sessions) {
            sessions.setSessionCacheEnabled(false);
        }
        return new DelegatingSslContext(context) {
            @Override
            protected void initEngine(SSLEngine engine) {
                if (engine instanceof ReferenceCountedOpenSslEngine boringSsl) {
                    SSL.setOptions(boringSsl.sslPointer(), SSL.SSL_OP_NO_TICKET);
                }
            }
        };
    }

    /**
     * Starts to guard a connection that the server has just accepted.
     *
     * @param onHandshake runs after a successful handshake, before gRPC learns of it
     */
    public void add(Channel channel, Runnable onHandshake) {
        channel.pipeline().addFirst(new HandshakeObserver(onHandshake));
    }

    /** Checks the connections periodically until the event loops close. */
    @CanIgnoreReturnValue
    public Future<?> start(ScheduledExecutorService loops) {
        return loops.scheduleWithFixedDelay(this::closeOutdated, 1, 1, TimeUnit.SECONDS);
    }

    private void closeOutdated() {
        TlsMaterial material = files.current();
        Instant now = material.clock().instant();
        for (Peer peer : peers.toArray(Peer[]::new)) {
            String reason = peer.reasonToClose(material, now);
            if (reason != null && peers.remove(peer)) {
                Channel channel = peer.context.channel();
                LOG.debug("closing the connection from {}: {}", channel.remoteAddress(), reason);
                channel.close(); // gRPC sends GOAWAY, and waits for the open calls
                closeAfterGrace(peer.context);
            }
        }
    }

    /** Closes the socket directly, because gRPC would wait for long-lived streams. */
    private static void closeAfterGrace(ChannelHandlerContext context) {
        context.executor().schedule(() -> context.close(), GRACE.toNanos(), TimeUnit.NANOSECONDS);
    }

    private void reportRejection(Channel channel, String reason) {
        audit.denied(
                CallerIdentity.ANONYMOUS.from(channel.remoteAddress()),
                "TLS handshake",
                Status.UNAUTHENTICATED.withDescription(reason));
        if (warnings.isDue()) {
            LOG.warn(
                    "TLS handshake with {} failed: {}; the audit log lists further failures",
                    channel.remoteAddress(),
                    reason.replaceAll("\\p{Cntrl}", "?"));
        }
    }

    /**
     * Names the certificate in a rejection, and selects the TLS alert. By default, Netty reports an
     * untrusted certificate to the client as an internal error.
     */
    private record ClientVerifier(X509TrustManager delegate) implements X509TrustManager {
        // OpenSSL's X509_V_ERR codes.
        private static final int EXPIRED = 10;
        private static final int UNKNOWN_CA = 20;

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String authType)
                throws CertificateException {
            try {
                delegate.checkClientTrusted(chain, authType);
            } catch (CertificateException e) {
                Throwable cause = Throwables.getRootCause(e);
                boolean expired =
                        cause instanceof CertificateExpiredException
                                || cause instanceof CertificateNotYetValidException;
                throw new OpenSslCertificateException(
                        "certificate '%s' from '%s' %s (%s)"
                                .formatted(
                                        chain[0].getSubjectX500Principal(),
                                        chain[0].getIssuerX500Principal(),
                                        expired
                                                ? "is outside its validity period"
                                                : "is not trusted",
                                        cause.getMessage()),
                        expired ? EXPIRED : UNKNOWN_CA);
            }
        }

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String authType)
                throws CertificateException {
            delegate.checkServerTrusted(chain, authType);
        }

        @Override
        public X509Certificate[] getAcceptedIssuers() {
            return delegate.getAcceptedIssuers();
        }
    }

    /** A connection with a client certificate. */
    private static final class Peer {
        private final ChannelHandlerContext context;
        private final X509Certificate[] chain;
        private final Instant closeAt;
        private @Nullable List<X509Certificate> verifiedWith; // owned by closeOutdated

        Peer(ChannelHandlerContext context, X509Certificate[] chain, Instant now) {
            this.context = context;
            this.chain = chain;
            Instant expiry = chain[0].getNotAfter().toInstant();
            Instant early = expiry.minus(EXPIRY_MARGIN);
            this.closeAt = now.isBefore(early) ? early : expiry;
        }

        @Nullable String reasonToClose(TlsMaterial material, Instant now) {
            if (now.isAfter(closeAt)) {
                return "its certificate expires";
            }
            if (!material.authorities().equals(verifiedWith)) {
                try {
                    material.trustManager().checkClientTrusted(chain, "UNKNOWN");
                } catch (CertificateException e) {
                    return "its certificate is no longer trusted";
                }
            }
            verifiedWith = material.authorities();
            return null;
        }
    }

    /** Inspects the first bytes of a connection, before gRPC's TLS handler receives them. */
    private final class HandshakeObserver extends ChannelInboundHandlerAdapter {
        private final Runnable onHandshake;
        private boolean started;
        private boolean plaintext;

        HandshakeObserver(Runnable onHandshake) {
            this.onHandshake = onHandshake;
        }

        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            ByteBuf bytes = (ByteBuf) message;
            if (!started && bytes.isReadable()) {
                started = true;
                plaintext = bytes.getByte(bytes.readerIndex()) != TLS_HANDSHAKE_RECORD;
                if (plaintext) {
                    rejectPlaintext(context);
                } else {
                    observeHandshake(context);
                }
            }
            if (plaintext) {
                bytes.release();
            } else {
                context.fireChannelRead(bytes);
            }
        }

        /** Closes with a delay, because a socket with unread input would discard the alert. */
        private void rejectPlaintext(ChannelHandlerContext context) {
            reportRejection(context.channel(), "the peer does not use TLS");
            context.writeAndFlush(Unpooled.wrappedBuffer(TlsFailure.alertForPlaintext()));
            closeAfterGrace(context);
        }

        private void observeHandshake(ChannelHandlerContext context) {
            SslHandler tls = context.pipeline().get(SslHandler.class);
            if (tls == null) { // the connection is closing
                return;
            }
            tls.handshakeFuture()
                    .addListener(handshake -> {
                        if (handshake.isSuccess()) {
                            register(context, tls.engine());
                            onHandshake.run();
                        } else if (handshake.cause() instanceof SSLException failure) {
                            reportRejection(
                                    context.channel(),
                                    String.valueOf(Throwables.getRootCause(failure).getMessage()));
                        }
                    });
        }

        private void register(ChannelHandlerContext context, SSLEngine engine) {
            Peer peer;
            try {
                peer =
                        new Peer(
                                context,
                                Arrays.stream(engine.getSession().getPeerCertificates())
                                        .map(X509Certificate.class::cast)
                                        .toArray(X509Certificate[]::new),
                                files.current().clock().instant());
            } catch (SSLPeerUnverifiedException e) { // the peer has no certificate
                return;
            }
            peers.add(peer);
            context.channel().closeFuture().addListener(unused -> peers.remove(peer));
        }
    }
}

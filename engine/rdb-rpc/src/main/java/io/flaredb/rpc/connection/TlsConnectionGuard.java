package io.flaredb.rpc.connection;

import com.google.common.base.Throwables;
import io.flaredb.net.connect.TlsFailure;
import io.flaredb.net.tls.PeerTrustMonitor;
import io.flaredb.net.tls.TlsFiles;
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
import java.util.Objects;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLException;
import javax.net.ssl.X509TrustManager;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The TLS of every port of a server. It prevents session resumption, reports failed handshakes, and
 * gives each connection a {@link PeerTrustMonitor}. Thread-safe.
 */
public final class TlsConnectionGuard {
    private static final Logger LOG = LoggerFactory.getLogger(TlsConnectionGuard.class);

    private static final byte TLS_HANDSHAKE_RECORD = 0x16;

    private final TlsFiles files;
    private final TlsServerCredentials source;
    private final ServerCredentials credentials;
    private final AuditLog audit;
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
     * Returns a context for a port that adds the TLS handler itself, and prefers the first
     * protocol.
     */
    public SslContext newContext(String... protocols) {
        return serverContext(source, protocols);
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
        } else { // A renegotiation could replace the certificate that the monitor has verified.
            System.setProperty("jdk.tls.rejectClientInitiatedRenegotiation", "true");
        }
        return new DelegatingSslContext(context) {
            @Override
            protected void initHandler(SslHandler handler) {
                super.initHandler(handler);
                // Each port has a timeout that covers this. Netty's counts the server's delays.
                handler.setHandshakeTimeoutMillis(0);
            }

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
        PeerTrustMonitor.install(channel, files);
        channel.pipeline().addFirst(new HandshakeObserver(onHandshake));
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
            PeerTrustMonitor.closeAfterGrace(context);
        }

        private void observeHandshake(ChannelHandlerContext context) {
            SslHandler tls = context.pipeline().get(SslHandler.class);
            if (tls == null) { // the connection is closing
                return;
            }
            tls.handshakeFuture()
                    .addListener(handshake -> {
                        if (handshake.isSuccess()) {
                            onHandshake.run();
                        } else if (handshake.cause() instanceof SSLException failure) {
                            reportRejection(
                                    context.channel(),
                                    String.valueOf(Throwables.getRootCause(failure).getMessage()));
                        }
                    });
        }
    }
}

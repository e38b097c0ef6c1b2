package io.flaredb.net.tls;

import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelInboundHandlerAdapter;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslHandler;
import io.grpc.netty.shaded.io.netty.util.ReferenceCountUtil;
import java.lang.System.Logger.Level;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLPeerUnverifiedException;
import javax.net.ssl.SSLSession;

/**
 * Closes a TLS connection when a full handshake would no longer accept its peer's certificate. It
 * serves both ends: every accepted connection, and every connection of a node or a Java client.
 *
 * <p>TLS verifies a certificate only in the first handshake of a session. The monitor repeats that
 * after each handshake, which may have resumed a session, and whenever the trusted CAs change or a
 * certificate of the chain expires. The client then reconnects, and both ends present their current
 * certificates. Confined to the connection's event loop.
 */
public final class PeerTrustMonitor extends ChannelInboundHandlerAdapter {
    /** How long before a certificate's expiry its connections are closed. */
    public static final Duration EXPIRY_MARGIN = Duration.ofSeconds(15);

    /** How long calls may continue on a connection that is being closed. */
    private static final Duration GRACE = Duration.ofSeconds(3);

    private static final long INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final System.Logger LOG = System.getLogger(PeerTrustMonitor.class.getName());

    private final TlsFiles files;
    private boolean awaitsHandshake;
    private boolean isClient;
    private X509Certificate[] chain = {};
    private Instant closeAt = Instant.MAX;
    private Instant verifyAt = Instant.MIN;
    private List<TlsMaterial> verifiedWith = List.of();
    private List<String> verifiedWithout = List.of();

    private PeerTrustMonitor(TlsFiles files) {
        this.files = files;
    }

    /** Monitors a connection that has not received any data yet. */
    public static void install(Channel channel, TlsFiles files) {
        channel.pipeline().addFirst(new PeerTrustMonitor(files));
    }

    /** Returns the peer's chain, which is empty if it has presented no certificate. */
    public static X509Certificate[] chainOf(SSLSession session) {
        try {
            return Arrays.stream(session.getPeerCertificates()).toArray(X509Certificate[]::new);
        } catch (SSLPeerUnverifiedException e) {
            return new X509Certificate[0];
        }
    }

    /** Closes the socket later. It bypasses gRPC, which would wait for long-lived streams. */
    public static void closeAfterGrace(ChannelHandlerContext first) {
        first.executor().schedule(() -> first.close(), GRACE.toNanos(), TimeUnit.NANOSECONDS);
    }

    /** gRPC adds its TLS handler after this one, but before the first read. */
    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        // A starting server accepts connections before it knows the CAs of other servers. Any grace
        // would let their holders in at every start.
        if (chain.length > 0
                && !files.remoteKeys().equals(verifiedWithout)
                && !isTrusted(files.current().clock().instant())) {
            ReferenceCountUtil.release(message);
            context.close();
            return;
        }
        SslHandler tls = awaitsHandshake ? null : context.pipeline().get(SslHandler.class);
        if (tls != null) {
            awaitsHandshake = true;
            tls.handshakeFuture()
                    .addListener(handshake -> {
                        if (handshake.isSuccess()) {
                            onHandshake(context, tls);
                        }
                    });
        }
        context.fireChannelRead(message);
    }

    private void onHandshake(ChannelHandlerContext context, SslHandler tls) {
        isClient = tls.engine().getUseClientMode();
        chain = chainOf(tls.engine().getSession());
        if (chain.length == 0 && !isClient) {
            return;
        }
        Instant now = files.current().clock().instant();
        if (chain.length == 0 || !isTrusted(now)) {
            tls.engine().getSession().invalidate();
            // A request may have arrived together with the last message of the handshake.
            context.pipeline()
                    .addAfter(context.pipeline().context(tls).name(), null, new InputDiscarder());
            context.close();
            return;
        }
        Instant expiry = chain[0].getNotAfter().toInstant();
        Instant early = expiry.minus(EXPIRY_MARGIN);
        closeAt = now.isBefore(early) ? early : expiry;
        scheduleCheck(context);
    }

    /** All checks are due at the same instants, so that an event loop wakes only once for them. */
    private void scheduleCheck(ChannelHandlerContext context) {
        long delayNanos = INTERVAL_NANOS - Math.floorMod(System.nanoTime(), INTERVAL_NANOS);
        context.executor().schedule(() -> check(context), delayNanos, TimeUnit.NANOSECONDS);
    }

    private void check(ChannelHandlerContext context) {
        Channel channel = context.channel();
        if (!channel.isOpen()) {
            return;
        }
        files.reloadInBackground();
        Instant now = files.current().clock().instant();
        if (now.isBefore(closeAt) && isTrusted(now)) {
            scheduleCheck(context);
            return;
        }
        LOG.log(
                Level.DEBUG,
                "closing the connection with {0}: its certificate expires or is no longer trusted",
                channel.remoteAddress());
        channel.close(); // gRPC sends GOAWAY, and waits for the open calls
        closeAfterGrace(context);
    }

    private boolean isTrusted(Instant now) {
        List<TlsMaterial> versions = files.trustVersions();
        List<String> keys = files.remoteKeys();
        if (now.isBefore(verifyAt)
                && versions.equals(verifiedWith)
                && keys.equals(verifiedWithout)) {
            return true;
        }
        try {
            files.verify(chain, isClient);
        } catch (CertificateException e) {
            return false;
        }
        verifiedWith = versions;
        verifiedWithout = keys;
        verifyAt =
                Arrays.stream(chain)
                        .map(each -> each.getNotAfter().toInstant())
                        .map(expiry -> expiry.plusMillis(TlsMaterial.MAX_IGNORED_SKEW_MILLIS + 1))
                        .filter(now::isBefore)
                        .min(Instant::compareTo)
                        .orElse(Instant.MAX);
        return true;
    }

    private static final class InputDiscarder extends ChannelInboundHandlerAdapter {
        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            ReferenceCountUtil.release(message);
        }
    }
}

package io.flaredb.rpc.connection;

import static java.util.Objects.requireNonNull;

import com.google.common.base.Throwables;
import io.flaredb.net.tls.CertificateRequirements;
import io.flaredb.net.tls.TlsFileException;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.net.tls.TlsMaterial;
import io.grpc.TlsChannelCredentials;
import io.grpc.TlsServerCredentials;
import io.grpc.netty.shaded.io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.shaded.io.netty.buffer.ByteBufAllocator;
import io.grpc.netty.shaded.io.netty.buffer.UnpooledByteBufAllocator;
import io.grpc.netty.shaded.io.netty.util.ReferenceCountUtil;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.function.Consumer;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;

/**
 * Proves a node's credentials with mutual TLS handshakes in which they are both the server's and
 * the client's. One handshake uses gRPC's TLS provider, usually BoringSSL. The other uses the
 * JDK's, like the HTTP port and like clients on platforms without BoringSSL.
 *
 * <p>The handshakes run in memory on the calling thread, because a reload may run on the event loop
 * that a socket would need. They do not check host names. Thread-safe.
 */
public final class TlsHandshakeCheck implements Consumer<TlsMaterial> {
    private static final ByteBufAllocator ALLOCATOR = UnpooledByteBufAllocator.DEFAULT;
    private static final int BUFFER_BYTES = 128 << 10;

    /** Each step transfers at least one TLS record, and a handshake has about ten. */
    private static final int MAX_STEPS = 200;

    private record Rejection(List<List<X509Certificate>> certificates, TlsFileException cause) {}

    private final Path certificateFile;

    /** Avoids repeated handshakes, because every new connection checks rejected files again. */
    private volatile @Nullable Rejection lastRejection;

    public TlsHandshakeCheck(Path certificateFile) {
        this.certificateFile = certificateFile;
    }

    /**
     * Runs the handshakes. A rejection is cached, so the caller must check validity periods first.
     *
     * @throws TlsFileException if a handshake fails
     */
    @Override
    public void accept(TlsMaterial material) {
        List<List<X509Certificate>> certificates =
                List.of(material.chain(), material.authorities());
        Rejection last = lastRejection;
        if (last != null && last.certificates().equals(certificates)) {
            throw last.cause();
        }
        try {
            // Each side has its own TlsFiles, which would otherwise skip checks of its own server.
            handshake(grpcClient(TlsFiles.of(material)), grpcServer(TlsFiles.of(material)));
            handshake(jdkEngine(material, true), jdkEngine(material, false));
        } catch (SSLException e) {
            TlsFileException failure =
                    new TlsFileException(
                            "certificate %s fails a TLS handshake (%s); check it and its CAs: %s"
                                    .formatted(
                                            certificateFile,
                                            Throwables.getRootCause(e).getMessage(),
                                            CertificateRequirements.SUPPORTED_KEYS),
                            e);
            lastRejection = new Rejection(certificates, failure);
            throw failure;
        }
    }

    private static SSLEngine grpcClient(TlsFiles files) throws SSLException {
        TlsChannelCredentials tls = (TlsChannelCredentials) files.channelCredentials();
        return GrpcSslContexts.forClient()
                .keyManager(requireNonNull(tls.getKeyManagers()).getFirst())
                .trustManager(requireNonNull(tls.getTrustManagers()).getFirst())
                .endpointIdentificationAlgorithm(null)
                .build()
                .newEngine(ALLOCATOR);
    }

    private static SSLEngine grpcServer(TlsFiles files) {
        return TlsConnectionGuard.serverContext(
                        (TlsServerCredentials) files.serverCredentials(), "h2")
                .newEngine(ALLOCATOR);
    }

    private static SSLEngine jdkEngine(TlsMaterial material, boolean client) {
        SSLEngine engine = TlsFiles.of(material).sslContext().createSSLEngine();
        engine.setUseClientMode(client);
        return engine;
    }

    private static void handshake(SSLEngine client, SSLEngine server) throws SSLException {
        ByteBuffer toServer = ByteBuffer.allocate(BUFFER_BYTES);
        ByteBuffer toClient = ByteBuffer.allocate(BUFFER_BYTES);
        ByteBuffer plaintext = ByteBuffer.allocate(BUFFER_BYTES);
        try {
            server.setNeedClientAuth(true);
            client.beginHandshake();
            server.beginHandshake();
            for (int i = 0; isHandshaking(client) || isHandshaking(server); i++) {
                if (i == MAX_STEPS) {
                    throw new SSLException("the handshake does not finish");
                }
                step(client, toClient, toServer, plaintext);
                step(server, toServer, toClient, plaintext);
            }
        } finally {
            ReferenceCountUtil.release(client);
            ReferenceCountUtil.release(server);
        }
    }

    private static boolean isHandshaking(SSLEngine engine) {
        return engine.getHandshakeStatus() != HandshakeStatus.NOT_HANDSHAKING;
    }

    private static void step(SSLEngine engine, ByteBuffer in, ByteBuffer out, ByteBuffer plaintext)
            throws SSLException {
        engine.unwrap(in.flip(), plaintext);
        in.compact();
        for (Runnable task; (task = engine.getDelegatedTask()) != null; ) {
            task.run();
        }
        engine.wrap(ByteBuffer.allocate(0), out);
    }
}

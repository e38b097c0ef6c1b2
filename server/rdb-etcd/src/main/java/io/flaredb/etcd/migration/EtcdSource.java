package io.flaredb.etcd.migration;

import com.google.common.util.concurrent.Uninterruptibles;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.AuthGrpc;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.AuthStatusRequest;
import io.flaredb.etcd.proto.AuthStatusResponse;
import io.flaredb.etcd.proto.AuthenticateRequest;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.MaintenanceGrpc;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.SnapshotRequest;
import io.flaredb.etcd.proto.SnapshotResponse;
import io.flaredb.net.HostAndPort;
import io.grpc.Channel;
import io.grpc.ChannelCredentials;
import io.grpc.ClientInterceptors;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusException;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.AbstractStub;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/**
 * Downloads the snapshot of a running etcd, because no other method reveals the password hashes.
 * Not thread-safe.
 */
public final class EtcdSource implements AutoCloseable {
    private static final Metadata.Key<String> TOKEN =
            Metadata.Key.of("token", Metadata.ASCII_STRING_MARSHALLER);

    private static final int MAX_ATTEMPTS = 5;
    private static final Duration RETRY_DELAY = Duration.ofMillis(500);

    /** A user of etcd's own authentication. */
    public record Login(String user, String password) {
        @Override
        public String toString() {
            return user;
        }
    }

    private final HostAndPort address;
    private final ManagedChannel channel;
    private final @Nullable Login login;
    private final Duration timeout;

    /**
     * Prepares the connection, which the first request opens.
     *
     * @param timeout for each request, and for each part of the snapshot
     */
    public EtcdSource(
            HostAndPort address,
            ChannelCredentials credentials,
            @Nullable Login login,
            Duration timeout) {
        this.address = address;
        this.channel = Grpc.newChannelBuilder(address.dnsTarget(), credentials).build();
        this.login = login;
        this.timeout = timeout;
    }

    /**
     * Returns a snapshot with the writes that were acknowledged before the call. Blocks, retries
     * transient failures, and throws {@link FlareDbException}.
     */
    public SnapshotFileSource download() {
        for (int attempt = 1; ; attempt++) {
            try {
                return attempt();
            } catch (StatusRuntimeException | StatusException e) {
                Status status = Status.fromThrowable(e);
                if (attempt == MAX_ATTEMPTS
                        || (status.getCode() != Status.Code.UNAVAILABLE
                                && status.getCode() != Status.Code.UNAUTHENTICATED)) {
                    throw failure(status, e);
                }
                Uninterruptibles.sleepUninterruptibly(RETRY_DELAY);
            } catch (IOException e) {
                throw SnapshotFileSource.rejected(
                        "of " + address, "cannot write a temporary file: " + e);
            } catch (TimeoutException e) {
                throw failure(
                        Status.DEADLINE_EXCEEDED.withDescription(
                                "the snapshot has stalled; raise --timeout"),
                        e);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw failure(Status.UNAVAILABLE.withDescription("interrupted"), e);
            }
        }
    }

    /**
     * A linearizable read makes its member apply all committed entries, including those of leases
     * and users. Behind a proxy, another member may send the snapshot, so it is compared too.
     */
    private SnapshotFileSource attempt()
            throws StatusException, IOException, TimeoutException, InterruptedException {
        Channel caller = logIn();
        AuthStatusResponse auth = authStatus(caller);
        long revision =
                withDeadline(KVGrpc.newBlockingStub(caller))
                        .range(
                                RangeRequest.newBuilder()
                                        .setKey(KeySpaceLayout.ZERO_BYTE)
                                        .setCountOnly(true)
                                        .build())
                        .getHeader()
                        .getRevision();
        var snapshot = new SnapshotFileSource("of " + address, receive(caller));
        AuthPolicy policy = snapshot.policy();
        if (snapshot.revision() < revision
                || policy.getRevision() + 1 < auth.getAuthRevision()
                || (auth.getEnabled() && !policy.getEnabled())) {
            snapshot.close();
            throw Status.UNAVAILABLE
                    .withDescription(
                            "its snapshot lacks acknowledged changes; use the URL of one member")
                    .asException();
        }
        return snapshot;
    }

    private Channel logIn() {
        if (login == null) {
            return channel;
        }
        var request =
                AuthenticateRequest.newBuilder()
                        .setName(login.user())
                        .setPassword(login.password());
        Metadata headers = new Metadata();
        headers.put(
                TOKEN,
                withDeadline(AuthGrpc.newBlockingStub(channel))
                        .authenticate(request.build())
                        .getToken());
        return ClientInterceptors.intercept(
                channel, MetadataUtils.newAttachHeadersInterceptor(headers));
    }

    private AuthStatusResponse authStatus(Channel caller) {
        try {
            return withDeadline(AuthGrpc.newBlockingStub(caller))
                    .authStatus(AuthStatusRequest.getDefaultInstance());
        } catch (StatusRuntimeException e) {
            if (e.getStatus().getCode() != Status.Code.UNIMPLEMENTED) {
                throw e;
            }
            // etcd 3.4 lacks the method, and accepts a login only if authentication is enabled.
            return AuthStatusResponse.newBuilder().setEnabled(login != null).build();
        }
    }

    private FileChannel receive(Channel caller)
            throws StatusException, IOException, TimeoutException, InterruptedException {
        FileChannel file = SnapshotFileSource.newTemporaryFile();
        try {
            var call =
                    MaintenanceGrpc.newBlockingV2Stub(caller)
                            .snapshot(SnapshotRequest.getDefaultInstance());
            OutputStream out = Channels.newOutputStream(file);
            SnapshotResponse part;
            while ((part = call.read(timeout.toMillis(), TimeUnit.MILLISECONDS)) != null) {
                part.getBlob().writeTo(out);
            }
            return file;
        } catch (StatusException | IOException | TimeoutException | InterruptedException e) {
            file.close();
            throw e;
        }
    }

    private <S extends AbstractStub<S>> S withDeadline(S stub) {
        return stub.withDeadlineAfter(timeout.toMillis(), TimeUnit.MILLISECONDS);
    }

    private FlareDbException failure(Status status, Exception error) {
        Throwable cause = status.getCause();
        String message =
                "cannot read the source %s: %s"
                        .formatted(
                                address,
                                cause == null ? status.getDescription() : cause.getMessage());
        if (EtcdError.USER_EMPTY.isCauseOf(error) || EtcdError.PERMISSION_DENIED.isCauseOf(error)) {
            message += "; the import needs a user with the role root";
        }
        return status.getCode() == Status.Code.UNAVAILABLE
                        || status.getCode() == Status.Code.DEADLINE_EXCEEDED
                ? new UnavailableException(message, error)
                : new RequestRejectedException(message);
    }

    @Override
    public void close() {
        channel.shutdownNow();
    }
}

package io.flaredb.etcd.migration;

import com.google.common.collect.AbstractIterator;
import com.google.common.collect.Iterators;
import com.google.common.collect.Lists;
import com.google.common.util.concurrent.Futures;
import com.google.common.util.concurrent.Uninterruptibles;
import com.google.protobuf.ByteString;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.AuthGrpc;
import io.flaredb.etcd.proto.AuthenticateRequest;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseLeasesRequest;
import io.flaredb.etcd.proto.LeaseStatus;
import io.flaredb.etcd.proto.LeaseTimeToLiveRequest;
import io.flaredb.etcd.proto.LeaseTimeToLiveResponse;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.net.HostAndPort;
import io.grpc.ChannelCredentials;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.AbstractStub;
import io.grpc.stub.MetadataUtils;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Reads a running etcd that is being imported. Methods block, retry transient failures, and throw
 * {@link FlareDbException}. Not thread-safe.
 */
public final class EtcdSource implements ImportSource {
    private static final Metadata.Key<String> TOKEN =
            Metadata.Key.of("token", Metadata.ASCII_STRING_MARSHALLER);

    /** A larger response is rejected unread, and requested again with fewer keys. */
    private static final int MAX_RESPONSE_BYTES = 16 << 20;

    private static final int PAGE_BYTES = 2 << 20;

    /** etcd builds a whole page in memory, and the size of the next values is unknown. */
    private static final int MAX_PAGE_KEYS = 500;

    private static final int CONCURRENT_LEASE_READS = 64;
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
    private @Nullable String token;

    /**
     * Prepares the connection, which the first request opens.
     *
     * @param timeout for each request
     */
    public EtcdSource(
            HostAndPort address,
            ChannelCredentials credentials,
            @Nullable Login login,
            Duration timeout) {
        this.address = address;
        this.channel =
                Grpc.newChannelBuilder(address.dnsTarget(), credentials)
                        .maxInboundMessageSize(MAX_RESPONSE_BYTES)
                        .build();
        this.login = login;
        this.timeout = timeout;
    }

    @Override
    public Extent extent() {
        RangeResponse count =
                call(() ->
                        prepare(KVGrpc.newBlockingStub(channel))
                                .range(from(KeySpaceLayout.ZERO_BYTE).setCountOnly(true).build()));
        return new Extent(count.getHeader().getRevision(), count.getCount());
    }

    /** Omits the leases that end meanwhile. */
    @Override
    public List<LeaseGrantRequest> leases() {
        List<LeaseStatus> listed =
                call(() ->
                                prepare(LeaseGrpc.newBlockingStub(channel))
                                        .leaseLeases(LeaseLeasesRequest.getDefaultInstance()))
                        .getLeasesList();
        List<LeaseGrantRequest> leases = new ArrayList<>();
        for (List<LeaseStatus> group : Lists.partition(listed, CONCURRENT_LEASE_READS)) {
            for (LeaseTimeToLiveResponse each : call(() -> timesToLive(group))) {
                if (each.getGrantedTTL() > 0) {
                    leases.add(
                            LeaseGrantRequest.newBuilder()
                                    .setID(each.getID())
                                    .setTTL(each.getGrantedTTL())
                                    .build());
                }
            }
        }
        return leases;
    }

    private List<LeaseTimeToLiveResponse> timesToLive(List<LeaseStatus> leases) {
        var stub = prepare(LeaseGrpc.newFutureStub(channel));
        var responses =
                leases.stream()
                        .map(each ->
                                stub.leaseTimeToLive(
                                        LeaseTimeToLiveRequest.newBuilder()
                                                .setID(each.getID())
                                                .build()))
                        .toList();
        try {
            return Uninterruptibles.getUninterruptibly(Futures.allAsList(responses));
        } catch (ExecutionException e) {
            throw Status.fromThrowable(e).asRuntimeException();
        }
    }

    /** Holds one page at a time. */
    @Override
    public Iterator<KeyValue> keys(long revision) {
        return Iterators.concat(new Pager(revision));
    }

    private final class Pager extends AbstractIterator<Iterator<KeyValue>> {
        private final long revision;
        private ByteString start = KeySpaceLayout.ZERO_BYTE;
        private int limit = 1;

        Pager(long revision) {
            this.revision = revision;
        }

        @Override
        protected @Nullable Iterator<KeyValue> computeNext() {
            if (start.isEmpty()) {
                return endOfData();
            }
            RangeResponse page = call(this::read);
            start =
                    page.getMore()
                            ? page.getKvsList().getLast().getKey().concat(KeySpaceLayout.ZERO_BYTE)
                            : ByteString.EMPTY;
            long fitting = (long) limit * PAGE_BYTES / Math.max(1, page.getSerializedSize());
            limit = Math.clamp(fitting, 1, Math.min(2 * limit, MAX_PAGE_KEYS));
            return page.getKvsList().iterator();
        }

        private RangeResponse read() {
            try {
                return prepare(KVGrpc.newBlockingStub(channel))
                        .range(from(start).setRevision(revision).setLimit(limit).build());
            } catch (StatusRuntimeException e) {
                if (e.getStatus().getCode() == Status.Code.RESOURCE_EXHAUSTED && limit > 1) {
                    limit = 1;
                    return read();
                }
                if (EtcdError.COMPACTED.isCauseOf(e)) {
                    throw new RequestRejectedException(
                            "the source has compacted revision %d during the import; suspend its compactions"
                                    .formatted(revision));
                }
                throw e;
            }
        }
    }

    private static RangeRequest.Builder from(ByteString start) {
        return RangeRequest.newBuilder().setKey(start).setRangeEnd(KeySpaceLayout.ZERO_BYTE);
    }

    private <S extends AbstractStub<S>> S prepare(S stub) {
        Metadata headers = new Metadata();
        if (token != null) {
            headers.put(TOKEN, token);
        }
        return stub.withDeadlineAfter(timeout.toMillis(), TimeUnit.MILLISECONDS)
                .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(headers));
    }

    private <T> T call(Supplier<T> request) {
        for (int attempt = 1; ; attempt++) {
            try {
                if (login != null && token == null) {
                    token =
                            prepare(AuthGrpc.newBlockingStub(channel))
                                    .authenticate(
                                            AuthenticateRequest.newBuilder()
                                                    .setName(login.user())
                                                    .setPassword(login.password())
                                                    .build())
                                    .getToken();
                }
                return request.get();
            } catch (StatusRuntimeException e) {
                Status.Code code = e.getStatus().getCode();
                if (attempt == MAX_ATTEMPTS
                        || (code != Status.Code.UNAVAILABLE
                                && code != Status.Code.UNAUTHENTICATED)) {
                    throw failure(e);
                }
                token = null; // it may have expired, or the source may have restarted
                Uninterruptibles.sleepUninterruptibly(RETRY_DELAY);
            }
        }
    }

    private FlareDbException failure(StatusRuntimeException error) {
        Status status = error.getStatus();
        Throwable cause = status.getCause();
        String message =
                "cannot read the source %s: %s"
                        .formatted(
                                address,
                                cause == null ? status.getDescription() : cause.getMessage());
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

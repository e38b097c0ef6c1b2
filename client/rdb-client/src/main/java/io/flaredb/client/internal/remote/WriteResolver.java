package io.flaredb.client.internal.remote;

import com.google.protobuf.Message;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.SingleFlight;
import io.flaredb.client.internal.session.RequestTicket;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.ResolveWriteResponse;
import io.flaredb.proto.kv.WriteFingerprint;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Resolves and fences one write whose outcome is unknown, and caches the outcome. Thread-safe. */
final class WriteResolver
        implements Supplier<CompletableFuture<WriteOutcome>>,
                RetryLoop.ResultMapper<ResolveWriteResponse, WriteOutcome> {
    private final RegionRequestSender leaderSender;
    private final List<Bytes> keys;
    private final Bytes key;
    private final boolean leaseWrite;
    private final boolean commit;
    private final RegionContext user;
    private final RequestTicket ticket;
    private final long fingerprint;
    private final Deadline deadline;
    private final SingleFlight<WriteOutcome> lookups = new SingleFlight<>();
    private volatile @Nullable WriteOutcome outcome;

    /**
     * Creates a resolver.
     *
     * @param sent the request of an attempt
     * @param deadline the write's deadline; each lookup gets the same timeout again
     */
    <Q> WriteResolver(
            RegionRequestSender leaderSender,
            KvWrite<Q, ?, ?> write,
            Q sent,
            RequestTicket ticket,
            Deadline deadline) {
        this.leaderSender = leaderSender;
        this.keys = write.keys();
        this.leaseWrite =
                write.method() == KvMethod.LEASE_GRANT || write.method() == KvMethod.LEASE_REVOKE;
        this.key = write.routingKey();
        this.commit = write.method() == KvMethod.COMMIT;
        // The user owns the session of a forwarded write.
        RegionContext sentContext = write.method().context(sent);
        this.user =
                RegionContext.newBuilder()
                        .setOnBehalfOf(sentContext.getOnBehalfOf())
                        .setOnBehalfOfTokenId(sentContext.getOnBehalfOfTokenId())
                        .build();
        this.ticket = ticket;
        this.fingerprint =
                WriteFingerprint.addTo(ticket.id(), write.method(), (Message) sent)
                        .getFingerprint();
        this.deadline = deadline;
    }

    @Override
    public CompletableFuture<WriteOutcome> get() {
        return lookups.join(this::lookUp);
    }

    private CompletableFuture<WriteOutcome> lookUp() {
        // Checked inside the single flight, so that the result of the previous lookup is visible.
        WriteOutcome cached = outcome;
        if (cached != null) {
            return CompletableFuture.completedFuture(cached);
        }
        return leaderSender.sendByKey(
                key,
                StoreMethod.of(KvMethod.RESOLVE_WRITE),
                this::request,
                (region, response) -> response,
                this,
                deadline.forResolution());
    }

    private ResolveWriteRequest request(RegionRef region) {
        var request =
                ResolveWriteRequest.newBuilder()
                        .setContext(region.context().toBuilder().mergeFrom(user))
                        .setRequestId(ticket.id().toBuilder().setFingerprint(fingerprint))
                        .setLease(leaseWrite)
                        .setCommit(commit);
        // A deleted range may start at an invalid key, such as the empty one.
        if (commit || SizeLimits.keyProblem(key.size()) == null) {
            request.setKey(KvMessageMapper.toProto(key));
        }
        return request.build();
    }

    @Override
    public WriteOutcome onSuccess(ResolveWriteResponse response) {
        WriteOutcome resolved = KvMessageMapper.toOutcome(keys, response);
        outcome = resolved;
        ticket.release();
        return resolved;
    }

    @Override
    public OutcomeUnknownException onFailure(Throwable cause) {
        return new OutcomeUnknownException(
                "the write may have happened, or may still happen; resolving its outcome failed: "
                        + cause.getMessage(),
                cause,
                this);
    }
}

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
import io.flaredb.proto.kv.WriteFingerprint;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Resolves and fences one write whose outcome is unknown, and caches the outcome. Thread-safe.
 *
 * <p>In a gap, a write that is not atomic may have reached only some of the hidden regions. It is
 * completed instead, under its request ID.
 */
final class WriteResolver<Q>
        implements Supplier<CompletableFuture<WriteOutcome>>,
                RetryLoop.ResultMapper<WriteOutcome, WriteOutcome> {
    private final RegionRequestSender leaderSender;
    private final KvWrite<Q, ?, ?> write;
    private final Q sent;
    private final boolean hasEnteredGap;
    private final RequestTicket ticket;
    private final Deadline deadline;
    private final SingleFlight<WriteOutcome> lookups = new SingleFlight<>();
    private volatile @Nullable WriteOutcome outcome;

    /**
     * Creates a resolver.
     *
     * @param sent the request of an attempt
     * @param hasEnteredGap whether any attempt has followed the route of a gap
     * @param deadline the write's deadline; each lookup gets the same timeout again
     */
    WriteResolver(
            RegionRequestSender leaderSender,
            KvWrite<Q, ?, ?> write,
            Q sent,
            boolean hasEnteredGap,
            RequestTicket ticket,
            Deadline deadline) {
        this.leaderSender = leaderSender;
        this.write = write;
        this.sent = sent;
        this.hasEnteredGap = hasEnteredGap;
        this.ticket = ticket;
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
        if (hasEnteredGap && !write.isAtomic()) {
            return leaderSender.sendByKey(
                    write.routingKey(),
                    StoreMethod.of(write.method()),
                    region -> write.request().apply(region, ticket.id()),
                    (_, _) -> new WriteOutcome.Written(),
                    this,
                    deadline.forResolution());
        }
        return leaderSender.sendByKey(
                write.routingKey(),
                StoreMethod.of(KvMethod.RESOLVE_WRITE),
                this::request,
                (_, response) -> KvMessageMapper.toOutcome(write.keys(), response),
                this,
                deadline.forResolution());
    }

    private ResolveWriteRequest request(RegionRef region) {
        KvMethod<Q, ?> method = write.method();
        RegionContext sentContext = method.context(sent);
        var request =
                ResolveWriteRequest.newBuilder()
                        .setContext(
                                // The session of a forwarded write belongs to its user.
                                region.context().toBuilder()
                                        .setOnBehalfOf(sentContext.getOnBehalfOf())
                                        .setOnBehalfOfTokenId(sentContext.getOnBehalfOfTokenId()))
                        .setRequestId(WriteFingerprint.addTo(ticket.id(), method, (Message) sent))
                        .setLease(method == KvMethod.LEASE_GRANT || method == KvMethod.LEASE_REVOKE)
                        .setCommit(method == KvMethod.COMMIT)
                        .setAtomic(true); // any other write has been sent again instead
        // A deleted range may start at an invalid key, such as the empty one.
        Bytes key = write.routingKey();
        if (request.getCommit() || SizeLimits.keyProblem(key.size()) == null) {
            request.setKey(KvMessageMapper.toProto(key));
        }
        return request.build();
    }

    @Override
    public WriteOutcome onSuccess(WriteOutcome resolved) {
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

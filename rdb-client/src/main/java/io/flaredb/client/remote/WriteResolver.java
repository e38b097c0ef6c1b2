package io.flaredb.client.remote;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.retry.Deadline;
import io.flaredb.client.retry.RetryLoop;
import io.flaredb.client.retry.SingleFlight;
import io.flaredb.client.session.RequestTicket;
import io.flaredb.client.spi.KvMessageMapper;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.ResolveWriteResponse;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Asks a region what became of one write, until there is an answer, which it keeps. Thread-safe.
 */
final class WriteResolver
        implements Supplier<CompletableFuture<WriteOutcome>>,
                RetryLoop.ResultMapper<ResolveWriteResponse, WriteOutcome> {
    private final RegionRequestSender regions;
    private final List<Bytes> keys;
    private final RequestTicket number;
    private final Deadline deadline;
    private final SingleFlight<WriteOutcome> asking = new SingleFlight<>();
    private volatile @Nullable WriteOutcome answer;

    /**
     * @param keys of the write, in one region
     * @param deadline of the write: as much time is there each time this asks
     */
    WriteResolver(
            RegionRequestSender regions,
            List<Bytes> keys,
            RequestTicket number,
            Deadline deadline) {
        this.regions = regions;
        this.keys = keys;
        this.number = number;
        this.deadline = deadline;
    }

    @Override
    public CompletableFuture<WriteOutcome> get() {
        return asking.join(this::ask);
    }

    private CompletableFuture<WriteOutcome> ask() {
        WriteOutcome known = answer; // here: nobody else asks now, and what they learnt is seen
        if (known != null) {
            return CompletableFuture.completedFuture(known);
        }
        return regions.onKey(
                keys.get(0),
                StoreMethod.RESOLVE_WRITE,
                route ->
                        ResolveWriteRequest.newBuilder()
                                .setContext(route.context())
                                .setRequestId(number.id())
                                .setKey(KvMessageMapper.toProto(keys.get(0)))
                                .build(),
                this,
                deadline.renewed());
    }

    @Override
    public WriteOutcome onSuccess(ResolveWriteResponse response) {
        WriteOutcome resolution = Answers.resolution(keys, response);
        answer = resolution;
        number.release();
        return resolution;
    }

    @Override
    public OutcomeUnknownException onFailure(Throwable cause) {
        return new OutcomeUnknownException(
                "the write may have happened, or may still happen; what became of it could not be"
                        + " found out: "
                        + cause.getMessage(),
                cause,
                this);
    }
}

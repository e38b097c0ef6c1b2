package io.flaredb.server.rpc;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.proto.kv.CasBatchRequest;
import io.flaredb.proto.kv.CasBatchResponse;
import io.flaredb.proto.kv.CompareAndDeleteRequest;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.NotApplied;
import io.flaredb.proto.kv.RawBatchPutRequest;
import io.flaredb.proto.kv.RawBatchPutResponse;
import io.flaredb.proto.kv.RawDeleteRequest;
import io.flaredb.proto.kv.RawDeleteResponse;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.proto.kv.RawPutResponse;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.ResolveWriteResponse;
import io.flaredb.server.StoreNode;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.cas.CasStep;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** The calls that change something. Thread-safe. */
final class WriteCalls {
    private final StoreNode node;

    WriteCalls(StoreNode node) {
        this.node = node;
    }

    void rawPut(RawPutRequest request, Answer<RawPutResponse> answer) {
        write(
                request.getContext(),
                idOf(request.hasRequestId(), request.getRequestId()),
                region -> {
                    Bytes key = keyIn(region, RequestCheck.key(request.getKey()));
                    return new Command.RawPut(key, RequestCheck.value(request.getValue()));
                },
                fate -> written(fate, RawPutResponse.getDefaultInstance()),
                answer);
    }

    void rawDelete(RawDeleteRequest request, Answer<RawDeleteResponse> answer) {
        write(
                request.getContext(),
                idOf(request.hasRequestId(), request.getRequestId()),
                region -> new Command.RawDelete(keyIn(region, RequestCheck.key(request.getKey()))),
                fate -> written(fate, RawDeleteResponse.getDefaultInstance()),
                answer);
    }

    void rawBatchPut(RawBatchPutRequest request, Answer<RawBatchPutResponse> answer) {
        write(
                request.getContext(),
                idOf(request.hasRequestId(), request.getRequestId()),
                region -> {
                    var entries = RequestCheck.entries(request.getEntriesList());
                    entries.forEach(entry -> region.checkContains(entry.key()));
                    return new Command.RawPutAll(entries);
                },
                fate -> written(fate, RawBatchPutResponse.getDefaultInstance()),
                answer);
    }

    void compareAndSwap(CompareAndSwapRequest request, Answer<CompareAndSwapResponse> answer) {
        boolean withValue =
                request.getWantCurrentValue(); // so that not all of it is kept till then
        write(
                request.getContext(),
                idOf(request.hasRequestId(), request.getRequestId()),
                region -> {
                    Bytes key = keyIn(region, RequestCheck.key(request.getKey()));
                    Bytes value = RequestCheck.value(request.getValue());
                    return new Command.CompareAndSwap(key, request.getExpectedVersion(), value);
                },
                fate -> swapResponse(fate, withValue, answer.hasRoom()),
                answer);
    }

    void compareAndDelete(CompareAndDeleteRequest request, Answer<CompareAndSwapResponse> answer) {
        write(
                request.getContext(),
                idOf(request.hasRequestId(), request.getRequestId()),
                region ->
                        new Command.CompareAndDelete(
                                keyIn(region, RequestCheck.key(request.getKey())),
                                request.getExpectedVersion()),
                fate -> swapResponse(fate, request.getWantCurrentValue(), answer.hasRoom()),
                answer);
    }

    void casBatch(CasBatchRequest request, Answer<CasBatchResponse> answer) {
        write(
                request.getContext(),
                idOf(request.hasRequestId(), request.getRequestId()),
                region -> {
                    var steps = RequestCheck.steps(request.getOperationsList());
                    steps.stream().map(CasStep::key).forEach(region::checkContains);
                    return new Command.CasBatch(steps);
                },
                fate -> batchResponse(outcome(fate)),
                answer);
    }

    void resolve(ResolveWriteRequest request, Answer<ResolveWriteResponse> answer) {
        send(
                () -> {
                    if (!request.hasRequestId()) {
                        throw new IllegalArgumentException(
                                "request id is absent: it names the write to look for");
                    }
                    RegionPeer region = node.region(request.getContext());
                    if (request.hasKey()) {
                        keyIn(region, RequestCheck.key(request.getKey()));
                    }
                    return node.settle(region, idIn(region, request.getRequestId()));
                },
                WriteCalls::resolution,
                answer);
    }

    private static ResolveWriteResponse resolution(DedupResult fate) {
        var response = ResolveWriteResponse.newBuilder();
        if (fate instanceof DedupResult.Fenced) {
            return response.setNotApplied(NotApplied.getDefaultInstance()).build();
        }
        CommandResult outcome = outcome(fate);
        switch (outcome) {
            case CommandResult.Written _ ->
                    response.setWritten(RawPutResponse.getDefaultInstance());
            case CommandResult.Swapped _, CommandResult.Conflict _ ->
                    response.setSwap(swapResponse(fate, true, true));
            case CommandResult.BatchSwapped _, CommandResult.BatchConflict _ ->
                    response.setBatch(batchResponse(outcome));
        }
        return response.build();
    }

    private static <R> R written(DedupResult fate, R response) {
        CommandResult outcome = outcome(fate);
        if (!(outcome instanceof CommandResult.Written)) {
            throw unexpected("a raw write", outcome);
        }
        return response;
    }

    /**
     * @param hasRoom whether the value of a conflict may come along if it was asked for
     */
    private static CompareAndSwapResponse swapResponse(
            DedupResult fate, boolean withValue, boolean hasRoom) {
        var response = CompareAndSwapResponse.newBuilder();
        CommandResult outcome = outcome(fate);
        switch (outcome) {
            case CommandResult.Swapped swapped -> response.setSwapped(Wire.swapped(swapped));
            case CommandResult.Conflict conflict ->
                    response.setConflict(
                            Wire.conflict(hasRoom ? conflict : conflict.withoutValue(), withValue));
            case CommandResult.Written _,
                    CommandResult.BatchSwapped _,
                    CommandResult.BatchConflict _ ->
                    throw unexpected("a compare-and-swap", outcome);
        }
        return response.build();
    }

    private static CasBatchResponse batchResponse(CommandResult outcome) {
        var response = CasBatchResponse.newBuilder();
        switch (outcome) {
            case CommandResult.BatchSwapped(var versions) ->
                    response.setSwapped(Wire.versions(versions));
            case CommandResult.BatchConflict(var versions) ->
                    response.setConflict(Wire.versions(versions));
            case CommandResult.Written _, CommandResult.Swapped _, CommandResult.Conflict _ ->
                    throw unexpected("a batch", outcome);
        }
        return response.build();
    }

    private static CommandResult outcome(DedupResult fate) {
        return switch (fate) {
            case DedupResult.Applied(CommandResult outcome) -> outcome;
            case DedupResult.Duplicate(CommandResult outcome) -> outcome;
            case DedupResult.Fenced _, DedupResult.Expired _ -> throw unexpected("a write", fate);
        };
    }

    /** Of a repeat that is no repeat: the id was another request's. */
    private static IllegalArgumentException unexpected(String what, Object came) {
        return new IllegalArgumentException(
                what
                        + " ended as "
                        + came.getClass().getSimpleName()
                        + ": its request id belongs to another request");
    }

    private static io.flaredb.proto.kv.@Nullable RequestId idOf(
            boolean there, io.flaredb.proto.kv.RequestId id) {
        return there ? id : null;
    }

    private <R> void write(
            RegionContext context,
            io.flaredb.proto.kv.@Nullable RequestId id,
            Function<RegionPeer, Command> command,
            Function<DedupResult, R> response,
            Answer<R> answer) {
        send(
                () -> {
                    RegionPeer region = node.region(context);
                    return node.write(
                            region,
                            command.apply(region),
                            id == null ? null : idIn(region, id),
                            answer.afterWhatCameTogether());
                },
                response,
                answer);
    }

    private static <R> void send(
            Supplier<CompletableFuture<DedupResult>> call,
            Function<DedupResult, R> response,
            Answer<R> answer) {
        try {
            call.get()
                    .whenComplete((fate, failure) -> {
                        if (failure == null) {
                            answer(fate, response, answer);
                        } else {
                            answer.fail(failure);
                        }
                    });
        } catch (RuntimeException e) {
            answer.fail(e);
        }
    }

    private static <R> void answer(
            DedupResult fate, Function<DedupResult, R> response, Answer<R> answer) {
        R sent;
        try {
            sent = response.apply(fate);
        } catch (RuntimeException e) {
            answer.fail(e);
            return;
        }
        answer.send(sent);
    }

    private ClientRequestId idIn(RegionPeer region, io.flaredb.proto.kv.RequestId id) {
        return RequestCheck.id(
                id, () -> node.engine().replicas().requestsRememberedFromMillis(region.id()));
    }

    private static Bytes keyIn(RegionPeer region, Bytes key) {
        region.checkContains(key);
        return key;
    }
}

package io.flaredb.client.remote;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.concurrent.Futures;
import io.flaredb.client.retry.Deadline;
import io.flaredb.client.retry.RetryLoop;
import io.flaredb.client.retry.RetryableException;
import io.flaredb.client.routing.RegionLocator;
import io.flaredb.client.spi.CrossRegionException;
import io.flaredb.client.spi.KvMessageMapper;
import io.flaredb.client.spi.MultiRegionWrite;
import io.flaredb.proto.kv.CasBatchRequest;
import io.flaredb.proto.kv.CasCheck;
import io.flaredb.proto.kv.CasDelete;
import io.flaredb.proto.kv.CompareAndDeleteRequest;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Swaps, deletes and checks. The answer to a repeat does not bring the value of a conflict along,
 * nor does any answer of a store that has no room for more; since that write had no effect, it is
 * done once more as a new one. Thread-safe.
 */
final class CasWrites {
    private final RegionLocator router;
    private final IdempotentWriter writes;
    private final RetryLoop retry;

    CasWrites(RegionLocator router, IdempotentWriter writes, RetryLoop retry) {
        this.router = router;
        this.writes = writes;
        this.retry = retry;
    }

    CompletableFuture<CasResult> swap(
            Bytes key, long expectedVersion, Bytes value, Deadline deadline) {
        return withValue(deadline, () -> swapOnce(key, expectedVersion, value, deadline));
    }

    CompletableFuture<CasResult> delete(Bytes key, long expectedVersion, Deadline deadline) {
        return withValue(deadline, () -> deleteOnce(key, expectedVersion, deadline));
    }

    /** Null of an attempt: a conflict without the value that is there. */
    private CompletableFuture<CasResult> withValue(
            Deadline deadline, Supplier<CompletableFuture<@Nullable CasResult>> attempt) {
        return attempt.get()
                .thenCompose(result ->
                        result == null
                                ? retry.run(
                                        deadline, () -> attempt.get().thenApply(CasWrites::whole))
                                : CompletableFuture.completedFuture(result));
    }

    private static CasResult whole(@Nullable CasResult result) {
        if (result == null) {
            throw RetryableException.withoutBackoff(
                    "the key is at another version, and its store has no room for an answer with"
                            + " the value");
        }
        return result;
    }

    private CompletableFuture<@Nullable CasResult> swapOnce(
            Bytes key, long expectedVersion, Bytes value, Deadline deadline) {
        return writes.write(
                List.of(key),
                StoreMethod.COMPARE_AND_SWAP,
                (route, id) ->
                        CompareAndSwapRequest.newBuilder()
                                .setContext(route.context())
                                .setRequestId(id)
                                .setKey(KvMessageMapper.toProto(key))
                                .setExpectedVersion(expectedVersion)
                                .setValue(KvMessageMapper.toProto(value))
                                .setWantCurrentValue(true)
                                .build(),
                CasWrites::resultWithValue,
                deadline);
    }

    private CompletableFuture<@Nullable CasResult> deleteOnce(
            Bytes key, long expectedVersion, Deadline deadline) {
        return writes.write(
                List.of(key),
                StoreMethod.COMPARE_AND_DELETE,
                (route, id) ->
                        CompareAndDeleteRequest.newBuilder()
                                .setContext(route.context())
                                .setRequestId(id)
                                .setKey(KvMessageMapper.toProto(key))
                                .setExpectedVersion(expectedVersion)
                                .setWantCurrentValue(true)
                                .build(),
                CasWrites::resultWithValue,
                deadline);
    }

    private static @Nullable CasResult resultWithValue(CompareAndSwapResponse answer) {
        return Answers.lacksValue(answer.getConflict()) ? null : Answers.result(answer);
    }

    CompletableFuture<CasBatchResult> batch(List<CasOperation> operations, Deadline deadline) {
        List<Bytes> keys = operations.stream().map(CasOperation::key).toList();
        List<io.flaredb.proto.kv.CasOperation> wire =
                operations.stream().map(CasWrites::wire).toList();
        return writes.write(
                        keys,
                        StoreMethod.CAS_BATCH,
                        (route, id) ->
                                CasBatchRequest.newBuilder()
                                        .setContext(route.context())
                                        .setRequestId(id)
                                        .addAllOperations(wire)
                                        .build(),
                        answer -> Answers.result(keys, answer),
                        deadline)
                .exceptionallyCompose(error -> {
                    Throwable cause = Futures.unwrap(error);
                    return cause instanceof CrossRegionException other
                            ? refused(operations, other, deadline)
                            : CompletableFuture.failedFuture(cause);
                });
    }

    private static io.flaredb.proto.kv.CasOperation wire(CasOperation operation) {
        io.flaredb.proto.kv.CasOperation.Builder wire =
                io.flaredb.proto.kv.CasOperation.newBuilder()
                        .setKey(KvMessageMapper.toProto(operation.key()))
                        .setExpectedVersion(operation.expectedVersion());
        if (operation instanceof CasOperation.Swap swap) {
            wire.setSwap(KvMessageMapper.toProto(swap.value()));
        } else if (operation instanceof CasOperation.Delete) {
            wire.setDelete(CasDelete.getDefaultInstance());
        } else {
            wire.setCheck(CasCheck.getDefaultInstance());
        }
        return wire.build();
    }

    /** Keys are of several regions, unless routes have changed this moment. */
    private CompletableFuture<CasBatchResult> refused(
            List<CasOperation> operations, CrossRegionException other, Deadline deadline) {
        return retry.run(deadline, () -> router.find(other.outside(), deadline))
                .thenCompose(route -> {
                    if (route.regionId() == other.regionId()) {
                        return batch(operations, deadline);
                    }
                    throw MultiRegionWrite.refused(
                            operations.get(0).key(),
                            other.regionId(),
                            other.outside(),
                            route.regionId());
                });
    }
}

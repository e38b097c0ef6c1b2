package io.flaredb.client.internal.operation;

import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AsyncCasKv;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.IncrementResult;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.consistency.ConsistentReader;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.spi.ContextSender;
import io.flaredb.client.internal.spi.ExpiryMapper;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.internal.spi.WriteOutcomes;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.CasExpireRequest;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.CasGetResponse;
import io.flaredb.proto.kv.CasIncrementRequest;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.CasScanRequest;
import io.flaredb.proto.kv.CompareAndDeleteRequest;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.TransactionPriority;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Implements the CAS key-value operations for both remote and embedded backends. Thread-safe. */
public final class AsyncCasClient extends KeySpaceReader<VersionedValue, VersionedEntry>
        implements AsyncCasKv {
    private final KvSender leaderKv;
    private final RetryLoop retry;
    private final PerKeyUpdateQueue updates;
    private final Executor functionExecutor;
    private final @Nullable ConsistentReader consistent;

    /**
     * Creates a client that does not validate reads of several pages. Stale reads, snapshots,
     * transactions and locks need no such validation.
     *
     * @param leaderKv sends the reads that reserve keys; they are never stale and never block
     * @param functionExecutor runs the functions of asynchronous updates
     */
    public AsyncCasClient(
            KvSender kv,
            KvSender leaderKv,
            OperationRunner runner,
            RetryLoop retry,
            PerKeyUpdateQueue updates,
            Executor functionExecutor) {
        this(kv, leaderKv, runner, retry, updates, functionExecutor, null);
    }

    private AsyncCasClient(
            KvSender kv,
            KvSender leaderKv,
            OperationRunner runner,
            RetryLoop retry,
            PerKeyUpdateQueue updates,
            Executor functionExecutor,
            @Nullable ConsistentReader consistent) {
        super(kv, runner, "cas_scan");
        this.consistent = consistent;
        this.leaderKv = leaderKv;
        this.retry = retry;
        this.updates = updates;
        this.functionExecutor = functionExecutor;
    }

    @Override
    public CompletableFuture<CasResult> put(
            Bytes key, long expectedVersion, Bytes value, Expiry expiry) {
        var write = swap(key, expectedVersion, value, expiry, /* wantCurrentValue= */ true);
        return start(
                "cas_put", key, value, expiry, deadline -> writeConditionally(write, deadline));
    }

    /** Validates and starts a write of one key. A write without a value passes an empty one. */
    private <T> CompletableFuture<T> start(
            String name,
            Bytes key,
            Bytes value,
            Expiry expiry,
            Function<Deadline, CompletableFuture<T>> write) {
        return runner.startWrite(
                name,
                Predicate.isEqual(key),
                deadline -> {
                    ArgumentValidator.checkKey(key);
                    ArgumentValidator.checkValue(value);
                    ArgumentValidator.checkExpiry(expiry);
                    return write.apply(deadline);
                });
    }

    private static KvWrite<?, ?, CasResult> swap(
            Bytes key, long expectedVersion, Bytes value, Expiry expiry, boolean wantCurrentValue) {
        return KvWrite.ofKey(
                KvMethod.COMPARE_AND_SWAP,
                key,
                (region, id) -> {
                    var request =
                            CompareAndSwapRequest.newBuilder()
                                    .setContext(region.context())
                                    .setRequestId(id)
                                    .setKey(toProto(key))
                                    .setExpectedVersion(expectedVersion)
                                    .setValue(toProto(value))
                                    .setWantCurrentValue(wantCurrentValue);
                    ExpiryMapper.ifChange(expiry, request::setExpiry);
                    return request.build();
                },
                KvMessageMapper::toResult,
                WriteOutcome.Swap::new);
    }

    private static CasPutRequest putRequest(
            RegionRef region, RequestId id, Bytes key, Bytes value, Expiry expiry) {
        var request =
                CasPutRequest.newBuilder()
                        .setContext(region.context())
                        .setRequestId(id)
                        .setKey(toProto(key))
                        .setValue(toProto(value))
                        .setKeepExpiry(expiry instanceof Expiry.Keep);
        ExpiryMapper.ifChange(expiry, request::setExpiry);
        return request.build();
    }

    private static CasIncrementRequest incrementRequest(
            RegionRef region, RequestId id, Bytes key, long delta, Expiry expiry) {
        var request =
                CasIncrementRequest.newBuilder()
                        .setContext(region.context())
                        .setRequestId(id)
                        .setKey(toProto(key))
                        .setDelta(delta);
        ExpiryMapper.ifChange(expiry, request::setExpiry);
        return request.build();
    }

    @Override
    public CompletableFuture<Long> put(Bytes key, Bytes value, Expiry expiry) {
        var write =
                KvWrite.ofKey(
                        KvMethod.CAS_PUT,
                        key,
                        (region, id) -> putRequest(region, id, key, value, expiry),
                        KvMessageMapper::toVersion,
                        WriteOutcomes::swapped);
        return start("cas_put", key, value, expiry, deadline -> kv.write(write, deadline));
    }

    @Override
    public CompletableFuture<IncrementResult> increment(Bytes key, long delta, Expiry expiry) {
        var write =
                KvWrite.ofKey(
                        KvMethod.CAS_INCREMENT,
                        key,
                        (region, id) -> incrementRequest(region, id, key, delta, expiry),
                        response -> KvMessageMapper.toResult(key, delta, response),
                        WriteOutcome.Increment::new);
        return start(
                "cas_increment", key, Bytes.EMPTY, expiry, deadline -> kv.write(write, deadline));
    }

    @Override
    public CompletableFuture<Optional<VersionedValue>> get(Bytes key) {
        return runner.start(
                "cas_get",
                deadline -> {
                    ArgumentValidator.checkKey(key);
                    runner.onPlainRead(List.of(key));
                    return read(key, deadline);
                });
    }

    /** Reads a valid key, but returns an empty value. An overloaded store prefers this read. */
    public CompletableFuture<Optional<VersionedValue>> getVersion(Bytes key) {
        return runner.start("cas_get", deadline -> read(KvMethod.CAS_GET_VERSION, key, deadline));
    }

    /** Reads a valid key as part of another operation. */
    public CompletableFuture<Optional<VersionedValue>> read(Bytes key, Deadline deadline) {
        return read(KvMethod.CAS_GET, key, deadline);
    }

    private CompletableFuture<Optional<VersionedValue>> read(
            KvMethod<CasGetRequest, CasGetResponse> method, Bytes key, Deadline deadline) {
        return kv.read(
                method,
                key,
                region ->
                        CasGetRequest.newBuilder()
                                .setContext(region.context())
                                .setKey(toProto(key))
                                .build(),
                (region, response) -> KvMessageMapper.toValue(response),
                deadline);
    }

    @Override
    public CompletableFuture<CasResult> delete(Bytes key, long expectedVersion) {
        KvWrite<?, ?, CasResult> write =
                KvWrite.ofKey(
                        KvMethod.COMPARE_AND_DELETE,
                        key,
                        (region, id) ->
                                deleteRequest(region, id, key)
                                        .setExpectedVersion(expectedVersion)
                                        .setWantCurrentValue(true)
                                        .build(),
                        KvMessageMapper::toResult,
                        WriteOutcome.Swap::new);
        return startDelete(key, deadline -> writeConditionally(write, deadline));
    }

    private static CompareAndDeleteRequest.Builder deleteRequest(
            RegionRef region, RequestId id, Bytes key) {
        return CompareAndDeleteRequest.newBuilder()
                .setContext(region.context())
                .setRequestId(id)
                .setKey(toProto(key));
    }

    @Override
    public CompletableFuture<Boolean> delete(Bytes key) {
        var write =
                KvWrite.ofKey(
                        KvMethod.COMPARE_AND_DELETE,
                        key,
                        (region, id) -> deleteRequest(region, id, key).setAnyVersion(true).build(),
                        response -> toVersionIfPresent(response).isPresent(),
                        WriteOutcomes::deleted);
        return startDelete(key, deadline -> kv.write(write, deadline));
    }

    private <T> CompletableFuture<T> startDelete(
            Bytes key, Function<Deadline, CompletableFuture<T>> write) {
        return start("cas_delete", key, Bytes.EMPTY, Expiry.keep(), write);
    }

    @Override
    public CompletableFuture<OptionalLong> expire(Bytes key, Expiry expiry) {
        var write =
                KvWrite.ofKey(
                        KvMethod.CAS_EXPIRE,
                        key,
                        (region, id) -> expireRequest(region, id, key, expiry),
                        AsyncCasClient::toVersionIfPresent,
                        WriteOutcomes::swappedIfPresent);
        return start("cas_expire", key, Bytes.EMPTY, expiry, deadline -> kv.write(write, deadline));
    }

    private static CasExpireRequest expireRequest(
            RegionRef region, RequestId id, Bytes key, Expiry expiry) {
        var request =
                CasExpireRequest.newBuilder()
                        .setContext(region.context())
                        .setRequestId(id)
                        .setKey(toProto(key));
        ExpiryMapper.ifChange(expiry, request::setExpiry);
        return request.build();
    }

    private static OptionalLong toVersionIfPresent(CompareAndSwapResponse response) {
        return KvMessageMapper.toResult(response) instanceof CasResult.Swapped swapped
                ? OptionalLong.of(swapped.version())
                : OptionalLong.empty();
    }

    /**
     * Executes a conditional write whose conflict must include the current value. A store omits the
     * value in the response to a duplicate request and when it is short of memory. A conflict
     * changes nothing, so the write is then issued again with a new request ID.
     */
    private CompletableFuture<CasResult> writeConditionally(
            KvWrite<?, ?, CasResult> write, Deadline deadline) {
        return kv.write(write, deadline)
                .thenCompose(result ->
                        isValueOmitted(result)
                                ? retry.run(
                                        deadline,
                                        () ->
                                                kv.write(write, deadline)
                                                        .thenApply(AsyncCasClient::requireValue))
                                : CompletableFuture.completedFuture(result));
    }

    private static boolean isValueOmitted(CasResult result) {
        return result instanceof CasResult.Conflict conflict
                && conflict.currentVersion() != 0
                && conflict.currentValue().isEmpty();
    }

    private static CasResult requireValue(CasResult result) {
        if (isValueOmitted(result)) {
            throw RetryableException.withoutBackoff(
                    "the key has a different version, and the store is too busy to return its value");
        }
        return result;
    }

    @Override
    public CompletableFuture<Void> deleteRange(KeyRange range) {
        return runner.startWrite(
                "cas_delete_range",
                key -> range.contains(key),
                deadline ->
                        new RangeDeleter(kv, KvMethod.CAS_DELETE_RANGE, deadline).delete(range));
    }

    @Override
    public CompletableFuture<CasBatchResult> batch(List<CasOperation> operations) {
        return runner.startWrite(
                "cas_batch",
                key -> operations.stream().anyMatch(each -> each.key().equals(key)),
                deadline -> {
                    List<CasOperation> batch = List.copyOf(operations);
                    ArgumentValidator.checkCasBatch(batch);
                    List<Bytes> keys = batch.stream().map(CasOperation::key).toList();
                    return new BatchWriter(kv, deadline)
                            .swapAll(keys, batch.stream().map(KvMessageMapper::toProto).toList())
                            .thenApply(response -> KvMessageMapper.toResult(keys, response));
                });
    }

    @Override
    public CompletableFuture<VersionedValue> update(
            Bytes key, Function<Optional<Bytes>, Bytes> change, Expiry expiry) {
        return update(key, change, expiry, this::runFunction);
    }

    /** Starts an update whose function runs on the given executor. */
    public CompletableFuture<VersionedValue> update(
            Bytes key, Function<Optional<Bytes>, Bytes> change, Expiry expiry, Executor executor) {
        return start(
                "cas_update",
                key,
                Bytes.EMPTY,
                expiry,
                deadline -> {
                    RetriedFunction function = runner.newFunction(key);
                    return updates.run(
                                    new UpdateAccess(expiry),
                                    executor,
                                    key,
                                    old -> function.call(() -> change.apply(old)),
                                    deadline)
                            .whenComplete((written, error) -> function.finish());
                });
    }

    private void runFunction(Runnable task) {
        try {
            functionExecutor.execute(task);
        } catch (RejectedExecutionException e) { // no write is in flight between attempts
            throw new UnavailableException(
                    "the update was abandoned: the client's executor rejected its function", e);
        }
    }

    @Override
    ScanPager.PageReader<VersionedEntry> pages(KvSender sender, ScanOptions options) {
        var request =
                CasScanRequest.newBuilder()
                        .setReverse(options.reverse())
                        .setKeysOnly(options.keysOnly());
        return ScanPager.scan(
                sender,
                request.build(),
                response ->
                        response.getEntriesList().stream().map(KvMessageMapper::toEntry).toList());
    }

    /** Returns a client whose reads reserve their keys. */
    public AsyncCasClient with(Supplier<TransactionPriority> priority) {
        return new AsyncCasClient(
                ContextSender.withPriority(leaderKv, priority),
                leaderKv,
                runner,
                retry,
                updates,
                functionExecutor);
    }

    /** Returns a client whose operations have at least the given timeout. */
    public AsyncCasClient withMinTimeout(Duration timeout) {
        return new AsyncCasClient(
                kv,
                leaderKv,
                runner.withMinTimeout(timeout),
                retry,
                updates,
                functionExecutor,
                consistent);
    }

    /** Returns a client whose scans, counts and batch gets each return one state. */
    public AsyncCasClient withConsistentReads(ConsistentReader reader) {
        return new AsyncCasClient(kv, leaderKv, runner, retry, updates, functionExecutor, reader);
    }

    /** Returns null if this client does not validate its reads. */
    public @Nullable StreamingScan streamingScan(KeyRange range, ScanOptions options) {
        return consistent == null ? null : new StreamingScan(this, consistent, range, options);
    }

    private <T> CompletableFuture<T> readWhole(
            Supplier<Deadline> deadlines, Function<KvSender, CompletableFuture<T>> read) {
        return consistent == null ? read.apply(kv) : consistent.read(kv, deadlines, read);
    }

    @Override
    CompletableFuture<List<VersionedEntry>> scanWhole(
            KeyRange range, ScanOptions options, Deadline deadline) {
        return readWhole(
                () -> deadline,
                sender -> ScanPager.all(pages(sender, options), range, options.limit(), deadline));
    }

    @Override
    public CompletableFuture<Long> count(KeyRange range) {
        return runner.start(
                "cas_count",
                deadline ->
                        readWhole(
                                deadline::renewed,
                                sender ->
                                        ScanPager.count(
                                                sender, KvMethod.CAS_COUNT, range, deadline)));
    }

    @Override
    public CompletableFuture<Map<Bytes, VersionedValue>> batchGet(Collection<Bytes> keys) {
        return runner.start(
                "cas_batch_get",
                deadline -> {
                    runner.onPlainRead(keys);
                    List<Bytes> copy = new ArrayList<>(keys); // the read may be repeated later
                    return readWhole(() -> deadline, sender -> readAll(sender, copy, deadline));
                });
    }

    /** Reads keys as part of another operation. The regions are read at different times. */
    public CompletableFuture<Map<Bytes, VersionedValue>> readAll(
            Collection<Bytes> keys, Deadline deadline) {
        return readAll(kv, keys, deadline);
    }

    private static CompletableFuture<Map<Bytes, VersionedValue>> readAll(
            KvSender sender, Collection<Bytes> keys, Deadline deadline) {
        return BatchReader.ofCasKeys(sender, /* keysOnly= */ false, deadline)
                .read(keys, KvMessageMapper::toValue);
    }

    /** Sends the requests of one update. */
    private final class UpdateAccess implements CasRetryLoop.KeyAccess {
        private final Expiry expiry;

        UpdateAccess(Expiry expiry) {
            this.expiry = expiry;
        }

        @Override
        public Expiry expiry() {
            return expiry;
        }

        @Override
        public CompletableFuture<Optional<VersionedValue>> get(Bytes key, Deadline deadline) {
            return read(key, deadline);
        }

        @Override
        public CompletableFuture<CasResult> compareAndSwap(
                Bytes key,
                long expectedVersion,
                Bytes value,
                @Nullable TransactionPriority priority,
                Deadline deadline) {
            KvSender sender =
                    priority == null ? kv : ContextSender.withPriority(kv, () -> priority);
            var write = swap(key, expectedVersion, value, expiry, /* wantCurrentValue= */ false);
            return sender.write(write, deadline);
        }

        @Override
        public CompletableFuture<Optional<VersionedValue>> reserve(
                Bytes key, Supplier<TransactionPriority> priority, Deadline deadline) {
            return with(priority).read(key, deadline);
        }
    }
}

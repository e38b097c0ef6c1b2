package io.flaredb.client.blocking;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AsyncCasKv;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasKv;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.operation.ArgumentValidator;
import io.flaredb.client.operation.AsyncCasClient;
import io.flaredb.client.operation.ScanPager;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Versioned operations that wait. */
public final class BlockingCasClient implements CasKv {
    private final AsyncCasClient direct;
    private final AsyncCasKv async;
    private final Executor handOver;
    private final @Nullable CasKv stale; // null: this is it

    /**
     * @param handOver where dependents of futures may block
     * @param stale the view whose reads any replica may answer; null: this one is it
     */
    public BlockingCasClient(
            AsyncCasClient direct, AsyncCasKv async, Executor handOver, @Nullable CasKv stale) {
        this.direct = direct;
        this.async = async;
        this.handOver = handOver;
        this.stale = stale;
    }

    @Override
    public CasResult put(Bytes key, long expectedVersion, Bytes value) {
        return FutureWaiter.write(
                direct.put(key, expectedVersion, value), WriteOutcome.Swap::new, handOver);
    }

    @Override
    public Optional<VersionedValue> get(Bytes key) {
        return FutureWaiter.read(direct.get(key));
    }

    @Override
    public CasResult delete(Bytes key, long expectedVersion) {
        return FutureWaiter.write(
                direct.delete(key, expectedVersion), WriteOutcome.Swap::new, handOver);
    }

    @Override
    public CasBatchResult batch(List<CasOperation> operations) {
        return FutureWaiter.write(direct.batch(operations), WriteOutcome.Batch::new, handOver);
    }

    @Override
    public VersionedValue update(Bytes key, Function<Optional<Bytes>, Bytes> change) {
        CallerRunsExecutor thisThread = new CallerRunsExecutor();
        return thisThread.runUntilDone(
                direct.update(key, change, thisThread),
                written -> new WriteOutcome.Swap(new CasResult.Swapped(written.version())),
                handOver);
    }

    @Override
    public List<VersionedEntry> scan(KeyRange range, int limit) {
        return FutureWaiter.read(direct.scan(range, limit));
    }

    @Override
    public Iterable<VersionedEntry> scan(KeyRange range) {
        return iterate(range, Long.MAX_VALUE);
    }

    @Override
    public Iterable<VersionedEntry> iterate(KeyRange range, long limit) {
        ArgumentValidator.checkLimit(limit);
        return () ->
                new ScanPager.PagingIterator<>(
                        (rest, most) -> FutureWaiter.read(direct.page(rest, most)), range, limit);
    }

    @Override
    public CasKv stale() {
        return stale == null ? this : stale;
    }

    @Override
    public AsyncCasKv async() {
        return async;
    }
}

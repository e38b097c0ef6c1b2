package io.flaredb.client.blocking;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AsyncRawKv;
import io.flaredb.client.KeyValue;
import io.flaredb.client.RawKv;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.operation.ArgumentValidator;
import io.flaredb.client.operation.AsyncRawClient;
import io.flaredb.client.operation.ScanPager;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/** Raw operations that wait. */
public final class BlockingRawClient implements RawKv {
    private final AsyncRawClient direct;
    private final AsyncRawKv async;
    private final Executor handOver;
    private final @Nullable RawKv stale; // null: this is it

    /**
     * @param handOver where dependents of futures may block
     * @param stale the view whose reads any replica may answer; null: this one is it
     */
    public BlockingRawClient(
            AsyncRawClient direct, AsyncRawKv async, Executor handOver, @Nullable RawKv stale) {
        this.direct = direct;
        this.async = async;
        this.handOver = handOver;
        this.stale = stale;
    }

    @Override
    public void put(Bytes key, Bytes value) {
        FutureWaiter.write(direct.put(key, value), BlockingRawClient::written, handOver);
    }

    private static WriteOutcome written(@Nullable Void done) {
        return new WriteOutcome.Written();
    }

    @Override
    public Optional<Bytes> get(Bytes key) {
        return FutureWaiter.read(direct.get(key));
    }

    @Override
    public void delete(Bytes key) {
        FutureWaiter.write(direct.delete(key), BlockingRawClient::written, handOver);
    }

    @Override
    public List<KeyValue> scan(KeyRange range, int limit) {
        return FutureWaiter.read(direct.scan(range, limit));
    }

    @Override
    public Iterable<KeyValue> scan(KeyRange range) {
        return iterate(range, Long.MAX_VALUE);
    }

    @Override
    public Iterable<KeyValue> iterate(KeyRange range, long limit) {
        ArgumentValidator.checkLimit(limit);
        return () ->
                new ScanPager.PagingIterator<>(
                        (rest, most) -> FutureWaiter.read(direct.page(rest, most)), range, limit);
    }

    @Override
    public Map<Bytes, Bytes> batchGet(Collection<Bytes> keys) {
        return FutureWaiter.read(direct.batchGet(keys));
    }

    @Override
    public void batchPut(Map<Bytes, Bytes> entries) {
        FutureWaiter.write(direct.batchPut(entries), BlockingRawClient::written, handOver);
    }

    @Override
    public RawKv stale() {
        return stale == null ? this : stale;
    }

    @Override
    public AsyncRawKv async() {
        return async;
    }
}

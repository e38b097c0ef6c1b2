package io.flaredb.client.internal.blocking;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AsyncRawKv;
import io.flaredb.client.KeyValue;
import io.flaredb.client.RawKv;
import io.flaredb.client.internal.operation.AsyncRawClient;
import io.flaredb.client.internal.spi.WriteOutcomes;
import java.util.Map;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/** Implements {@link RawKv} by waiting for the futures of {@link AsyncRawClient}. Thread-safe. */
public final class BlockingRawClient extends BlockingReader<Bytes, KeyValue> implements RawKv {
    private final AsyncRawClient direct;
    private final AsyncRawKv async;
    private final Executor executor;
    private final @Nullable RawKv stale;

    /**
     * Creates the client.
     *
     * @param direct completes its futures without an executor, to wake the waiting thread sooner
     * @param executor completes the futures that resolve an interrupted write
     * @param stale the view for stale reads, or null if this instance is that view
     */
    public BlockingRawClient(
            AsyncRawClient direct, AsyncRawKv async, Executor executor, @Nullable RawKv stale) {
        super(direct);
        this.direct = direct;
        this.async = async;
        this.executor = executor;
        this.stale = stale;
    }

    @Override
    public void put(Bytes key, Bytes value) {
        FutureWaiter.write(direct.put(key, value), WriteOutcomes::written, executor);
    }

    @Override
    public void delete(Bytes key) {
        FutureWaiter.write(direct.delete(key), WriteOutcomes::written, executor);
    }

    @Override
    public void batchPut(Map<Bytes, Bytes> entries) {
        FutureWaiter.write(direct.batchPut(entries), WriteOutcomes::written, executor);
    }

    @Override
    public void deleteRange(KeyRange range) {
        FutureWaiter.write(direct.deleteRange(range), WriteOutcomes::written, executor);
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

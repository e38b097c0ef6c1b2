package io.flaredb.client.internal.blocking;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AsyncCasKv;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasKv;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.IncrementResult;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.consistency.SharedSnapshot;
import io.flaredb.client.internal.operation.AsyncCasClient;
import io.flaredb.client.internal.operation.StreamingScan;
import io.flaredb.client.internal.spi.WriteOutcomes;
import io.flaredb.net.flow.Futures;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Implements {@link CasKv} by waiting for the futures of {@link AsyncCasClient}. Thread-safe. */
public final class BlockingCasClient extends BlockingReader<VersionedValue, VersionedEntry>
        implements CasKv {
    private final AsyncCasClient direct;
    private final AsyncCasKv async;
    private final Executor executor;
    private final @Nullable CasKv stale;

    /**
     * Creates the client.
     *
     * @param direct completes its futures without an executor, to wake the waiting thread sooner
     * @param executor completes the futures that resolve an interrupted write
     * @param stale the view for stale reads, or null if this instance is that view
     */
    public BlockingCasClient(
            AsyncCasClient direct, AsyncCasKv async, Executor executor, @Nullable CasKv stale) {
        super(direct);
        this.direct = direct;
        this.async = async;
        this.executor = executor;
        this.stale = stale;
    }

    @Override
    public CasResult put(Bytes key, long expectedVersion, Bytes value, Expiry expiry) {
        return FutureWaiter.write(
                direct.put(key, expectedVersion, value, expiry), WriteOutcome.Swap::new, executor);
    }

    @Override
    public long put(Bytes key, Bytes value, Expiry expiry) {
        return FutureWaiter.write(direct.put(key, value, expiry), WriteOutcomes::swapped, executor);
    }

    @Override
    public IncrementResult increment(Bytes key, long delta, Expiry expiry) {
        return FutureWaiter.write(
                direct.increment(key, delta, expiry), WriteOutcome.Increment::new, executor);
    }

    @Override
    public CasResult delete(Bytes key, long expectedVersion) {
        return FutureWaiter.write(
                direct.delete(key, expectedVersion), WriteOutcome.Swap::new, executor);
    }

    @Override
    public boolean delete(Bytes key) {
        return FutureWaiter.write(direct.delete(key), WriteOutcomes::deleted, executor);
    }

    @Override
    public OptionalLong expire(Bytes key, Expiry expiry) {
        return FutureWaiter.write(
                direct.expire(key, expiry), WriteOutcomes::swappedIfPresent, executor);
    }

    @Override
    public CasBatchResult batch(List<CasOperation> operations) {
        return FutureWaiter.write(direct.batch(operations), WriteOutcome.Batch::new, executor);
    }

    @Override
    public VersionedValue update(
            Bytes key, Function<Optional<Bytes>, Bytes> change, Expiry expiry) {
        CallerRunsExecutor callerThread = new CallerRunsExecutor();
        return callerThread.runUntilDone(
                direct.update(key, change, expiry, callerThread),
                written -> WriteOutcomes.swapped(written.version()),
                executor);
    }

    @Override
    public void deleteRange(KeyRange range) {
        FutureWaiter.write(direct.deleteRange(range), WriteOutcomes::written, executor);
    }

    @Override
    public void forEach(KeyRange range, ScanOptions options, Consumer<VersionedEntry> action) {
        StreamingScan scan = direct.streamingScan(range, options);
        if (scan == null) {
            scan(range, options).forEach(action);
            return;
        }
        Optional<List<VersionedEntry>> small = FutureWaiter.read(scan.readIfSmall());
        if (small.isPresent()) {
            small.get().forEach(action);
            return;
        }
        SharedSnapshot snapshot =
                FutureWaiter.resource(scan.openSnapshot(), SharedSnapshot::release);
        try {
            scan.entriesOf(snapshot, FutureWaiter::read).forEach(action);
        } finally {
            Futures.awaitUnlessInterrupted(snapshot.release());
        }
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

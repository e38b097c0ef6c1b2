package io.flaredb.client.internal.operation;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.internal.consistency.ConsistentReader;
import io.flaredb.client.internal.consistency.SharedSnapshot;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.snapshot.SnapshotLostException;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;

/**
 * The steps of a CAS scan that returns one state with bounded memory. A small result is buffered
 * and validated. A large one is read from a snapshot, because its first entries are delivered
 * before a validation could end.
 */
public final class StreamingScan {
    /** No further page is buffered beyond this size. */
    private static final int MAX_BUFFERED_BYTES = 4 << 20;

    private static final int ENTRY_OVERHEAD_BYTES = 128;

    /** Ends a read before its validation. */
    private static final class BufferFullException extends RuntimeException {
        private static final long serialVersionUID = 1;
    }

    private final AsyncCasClient cas;
    private final ConsistentReader consistent;
    private final KeyRange range;
    private final ScanOptions options;

    StreamingScan(
            AsyncCasClient cas, ConsistentReader consistent, KeyRange range, ScanOptions options) {
        this.cas = cas;
        this.consistent = consistent;
        this.range = range;
        this.options = options;
    }

    /** Returns the whole result, or nothing if it is too large to buffer. */
    public CompletableFuture<Optional<List<VersionedEntry>>> readIfSmall() {
        return cas.runner.start(
                "cas_scan",
                deadline ->
                        consistent
                                .read(cas.kv, deadline::renewed, sender -> buffer(sender, deadline))
                                .thenApply(Optional::of)
                                .exceptionallyCompose(failure ->
                                        Futures.unwrap(failure) instanceof BufferFullException
                                                ? CompletableFuture.completedFuture(
                                                        Optional.empty())
                                                : CompletableFuture.failedFuture(failure)));
    }

    private CompletableFuture<List<VersionedEntry>> buffer(KvSender sender, Deadline deadline) {
        ScanPager.PageReader<VersionedEntry> pages = cas.pages(sender, options);
        AtomicLong bufferedBytes = new AtomicLong();
        ScanPager.PageReader<VersionedEntry> bounded =
                (rest, limit, until) -> {
                    if (bufferedBytes.get() > MAX_BUFFERED_BYTES) {
                        return CompletableFuture.failedFuture(new BufferFullException());
                    }
                    return pages.read(rest, limit, until.renewed())
                            .thenApply(page -> {
                                bufferedBytes.addAndGet(sizeOf(page));
                                return page;
                            });
                };
        return ScanPager.all(bounded, range, options.limit(), deadline);
    }

    private static long sizeOf(Page<VersionedEntry> page) {
        return page.entries().stream()
                .mapToLong(each -> ENTRY_OVERHEAD_BYTES + each.key().size() + each.value().size())
                .sum();
    }

    /** Opens the snapshot for a large result. The caller must release it. */
    public CompletableFuture<SharedSnapshot> openSnapshot() {
        return cas.runner.startResource(
                "snapshot_open",
                SharedSnapshot::release,
                deadline -> consistent.openSnapshot(range, deadline));
    }

    /**
     * Returns a lazy scan of the snapshot.
     *
     * @param waiter blocks until a page has arrived
     */
    public Iterable<VersionedEntry> entriesOf(
            SharedSnapshot snapshot,
            Function<CompletableFuture<Page<VersionedEntry>>, Page<VersionedEntry>> waiter) {
        return cas.iterable(
                snapshot.reads(),
                range,
                options,
                page -> {
                    try {
                        return waiter.apply(page);
                    } catch (SnapshotLostException e) {
                        throw new UnavailableException(
                                "the scan is incomplete, because its snapshot has expired or its replicas have restarted or moved; scan again",
                                e);
                    }
                });
    }
}

package io.flaredb.client.internal.operation;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.snapshot.AsyncSnapshotReader;
import io.flaredb.net.flow.Deadline;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;

/**
 * The reads of one key space, raw or CAS. Thread-safe.
 *
 * @param <V> the type of the values
 * @param <E> the type of the entries of a scan
 */
public abstract class KeySpaceReader<V, E> implements AsyncSnapshotReader<V, E> {
    final KvSender kv;
    final OperationRunner runner;
    private final String scanName; // in the metrics

    KeySpaceReader(KvSender kv, OperationRunner runner, String scanName) {
        this.kv = kv;
        this.runner = runner;
        this.scanName = scanName;
    }

    abstract ScanPager.PageReader<E> pages(KvSender sender, ScanOptions options);

    @Override
    public CompletableFuture<List<E>> scan(KeyRange range, int limit) {
        return runner.start(
                scanName,
                deadline -> scanWhole(range, ScanOptions.DEFAULT.withLimit(limit), deadline));
    }

    @Override
    public CompletableFuture<List<E>> scan(KeyRange range, ScanOptions options) {
        return runner.start(scanName, deadline -> scanWhole(range, options, deadline));
    }

    /** Reads the result of a scan that returns a list. */
    CompletableFuture<List<E>> scanWhole(KeyRange range, ScanOptions options, Deadline deadline) {
        return scanAll(range, options, deadline);
    }

    /** Scans as part of another operation. The pages are read at different times. */
    public CompletableFuture<List<E>> scanAll(
            KeyRange range, ScanOptions options, Deadline deadline) {
        return ScanPager.all(pages(kv, options), range, options.limit(), deadline);
    }

    /**
     * Returns a lazy scan, in which each page is one operation.
     *
     * @param waiter blocks until a page has arrived
     */
    public Iterable<E> iterable(
            KeyRange range,
            ScanOptions options,
            Function<CompletableFuture<Page<E>>, Page<E>> waiter) {
        return iterable(kv, range, options, waiter);
    }

    Iterable<E> iterable(
            KvSender sender,
            KeyRange range,
            ScanOptions options,
            Function<CompletableFuture<Page<E>>, Page<E>> waiter) {
        ScanPager.PageReader<E> reader = pages(sender, options);
        BiFunction<KeyRange, Integer, Page<E>> readPage =
                (rest, limit) ->
                        waiter.apply(
                                runner.start(
                                        scanName,
                                        deadline ->
                                                ScanPager.firstPage(
                                                        reader, rest, limit, deadline)));
        return () -> new ScanPager.PagingIterator<>(readPage, range, options.limit());
    }
}

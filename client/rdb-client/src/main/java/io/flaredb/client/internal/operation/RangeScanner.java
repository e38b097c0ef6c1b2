package io.flaredb.client.internal.operation;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.ScanOptions;
import io.flaredb.net.flow.Deadline;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * The scans of one key space, raw or CAS. Thread-safe.
 *
 * @param <E> the type of the entries
 */
public final class RangeScanner<E> {
    private final OperationRunner runner;
    private final String operation;
    private final Function<ScanOptions, ScanPager.PageReader<E>> readers;

    RangeScanner(
            OperationRunner runner,
            String operation,
            Function<ScanOptions, ScanPager.PageReader<E>> readers) {
        this.runner = runner;
        this.operation = operation;
        this.readers = readers;
    }

    CompletableFuture<List<E>> scan(KeyRange range, int limit) {
        return runner.start(
                operation,
                deadline -> scanAll(range, ScanOptions.DEFAULT.withLimit(limit), deadline));
    }

    CompletableFuture<List<E>> scan(KeyRange range, ScanOptions options) {
        return runner.start(operation, deadline -> scanAll(range, options, deadline));
    }

    /** Scans as part of another operation. */
    public CompletableFuture<List<E>> scanAll(
            KeyRange range, ScanOptions options, Deadline deadline) {
        return ScanPager.all(readers.apply(options), range, options.limit(), deadline);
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
        ScanPager.PageReader<E> reader = readers.apply(options);
        return () ->
                new ScanPager.PagingIterator<>(
                        (remaining, limit) -> waiter.apply(scanPage(reader, remaining, limit)),
                        range,
                        options.limit());
    }

    private CompletableFuture<Page<E>> scanPage(
            ScanPager.PageReader<E> reader, KeyRange range, int limit) {
        return runner.start(
                operation, deadline -> ScanPager.firstPage(reader, range, limit, deadline));
    }
}

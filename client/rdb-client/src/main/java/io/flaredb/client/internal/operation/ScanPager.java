package io.flaredb.client.internal.operation;

import static io.flaredb.client.internal.spi.KvMessageMapper.toBytes;
import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.CasScanRequest;
import io.flaredb.proto.kv.CountRequest;
import io.flaredb.proto.kv.CountResponse;
import io.flaredb.proto.kv.KeyValue;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RawScanRequest;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.VersionedEntry;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Reads a key range page by page, across regions and in either direction. */
public final class ScanPager {
    /** Small enough to return the first entry quickly, and large enough to amortize an RPC. */
    private static final int ITERATOR_PAGE_ENTRIES = 1_000;

    private ScanPager() {}

    /** Reads the first page of a range, with at most {@code limit} entries. */
    @FunctionalInterface
    public interface PageReader<E> {
        CompletableFuture<Page<E>> read(KeyRange range, int limit, Deadline deadline);
    }

    /**
     * The content of a response to a range read.
     *
     * @param resumeKey null if the region has no more keys in the requested range
     */
    record Chunk<E>(List<E> entries, @Nullable Bytes resumeKey) {
        Chunk(List<E> entries, boolean hasResumeKey, ByteString resumeKey) {
            this(entries, hasResumeKey ? toBytes(resumeKey) : null);
        }
    }

    /** Returns a reader of raw keys that applies {@code mapper} to each entry. */
    public static <E> PageReader<E> rawPages(
            KvSender kv, boolean reverse, boolean keysOnly, Function<KeyValue, E> mapper) {
        return (range, limit, deadline) ->
                readPage(
                        kv,
                        KvMethod.RAW_SCAN,
                        range,
                        reverse,
                        (context, part) ->
                                RawScanRequest.newBuilder()
                                        .setContext(context)
                                        .setStartKey(toProto(part.startInclusive()))
                                        .setEndKey(toProto(part.endExclusive()))
                                        .setLimit(limit)
                                        .setReverse(reverse)
                                        .setKeysOnly(keysOnly)
                                        .build(),
                        response ->
                                new Chunk<>(
                                        response.getEntriesList().stream().map(mapper).toList(),
                                        response.hasResumeKey(),
                                        response.getResumeKey()),
                        deadline);
    }

    /** Returns a reader of CAS keys that applies {@code mapper} to each entry. */
    public static <E> PageReader<E> casPages(
            KvSender kv, boolean reverse, boolean keysOnly, Function<VersionedEntry, E> mapper) {
        return (range, limit, deadline) ->
                readPage(
                        kv,
                        KvMethod.CAS_SCAN,
                        range,
                        reverse,
                        (context, part) ->
                                CasScanRequest.newBuilder()
                                        .setContext(context)
                                        .setStartKey(toProto(part.startInclusive()))
                                        .setEndKey(toProto(part.endExclusive()))
                                        .setLimit(limit)
                                        .setReverse(reverse)
                                        .setKeysOnly(keysOnly)
                                        .build(),
                        response ->
                                new Chunk<>(
                                        response.getEntriesList().stream().map(mapper).toList(),
                                        response.hasResumeKey(),
                                        response.getResumeKey()),
                        deadline);
    }

    /**
     * Reads one page from the first region of a range or, in reverse, from its last region.
     *
     * @param request builds the request for the part of the range that is in the region
     */
    static <Q, R, E> CompletableFuture<Page<E>> readPage(
            KvSender kv,
            KvMethod<Q, R> method,
            KeyRange range,
            boolean reverse,
            BiFunction<RegionContext, KeyRange, Q> request,
            Function<R, Chunk<E>> decoder,
            Deadline deadline) {
        Bytes routingKey = reverse ? lastKeyBefore(range.endExclusive()) : range.startInclusive();
        if (!range.contains(routingKey)) { // no valid key fits in the range
            return emptyPage();
        }
        return kv.read(
                method,
                routingKey,
                region -> request.apply(region.context(), range.intersect(region.range())),
                (region, response) ->
                        toPage(
                                decoder.apply(response),
                                range,
                                range.intersect(region.range()),
                                reverse),
                deadline);
    }

    private static <E> Page<E> toPage(
            Chunk<E> chunk, KeyRange range, KeyRange requested, boolean reverse) {
        Bytes resumeKey = chunk.resumeKey();
        KeyRange remaining;
        if (resumeKey == null) {
            remaining =
                    reverse
                            ? KeyPartitioner.before(range, requested)
                            : KeyPartitioner.after(range, requested);
        } else {
            remaining =
                    reverse
                            ? new KeyRange(range.startInclusive(), resumeKey)
                            : new KeyRange(resumeKey, range.endExclusive());
        }
        return new Page<>(chunk.entries(), remaining);
    }

    /**
     * Returns the greatest possible key below an exclusive end key. Such a key exists because key
     * length is limited. Routing a reverse scan by this key finds the correct region even if the
     * end key is a region boundary, without a separate lookup by end key.
     */
    static Bytes lastKeyBefore(Bytes endExclusive) {
        byte[] end = endExclusive.unsafeArray();
        if (end.length > SizeLimits.MAX_KEY_BYTES || (end.length > 0 && end[end.length - 1] == 0)) {
            return Bytes.wrap(Arrays.copyOf(end, end.length - 1));
        }
        byte[] key = Arrays.copyOf(end, SizeLimits.MAX_KEY_BYTES);
        Arrays.fill(key, end.length, key.length, (byte) 0xff);
        if (end.length > 0) {
            key[end.length - 1]--;
        }
        return Bytes.wrap(key);
    }

    private static <E> CompletableFuture<Page<E>> emptyPage() {
        return CompletableFuture.completedFuture(new Page<>(List.of(), null));
    }

    /** Reads the first page of a range. Sends no request if the limit is 0. */
    static <E> CompletableFuture<Page<E>> firstPage(
            PageReader<E> reader, KeyRange range, int limit, Deadline deadline) {
        ArgumentValidator.checkRange(range);
        return limit == 0 ? emptyPage() : reader.read(range, limit, deadline);
    }

    /** Reads up to {@code limit} entries of a range into an unmodifiable list. */
    static <E> CompletableFuture<List<E>> all(
            PageReader<E> reader, KeyRange range, long limit, Deadline deadline) {
        ArgumentValidator.checkRange(range);
        return collect(new ArrayList<>(), reader, range, limit, deadline);
    }

    /** Loops while pages are available immediately, because recursion could overflow the stack. */
    private static <E> CompletableFuture<List<E>> collect(
            List<E> entries,
            PageReader<E> reader,
            @Nullable KeyRange range,
            long limit,
            Deadline deadline) {
        KeyRange remaining = range;
        while (remaining != null && entries.size() < limit) {
            int pageLimit = (int) Math.min(limit - entries.size(), SizeLimits.MAX_BATCH_ENTRIES);
            CompletableFuture<Page<E>> read = reader.read(remaining, pageLimit, deadline);
            if (!Futures.hasSucceeded(read)) {
                return read.thenCompose(page -> {
                    entries.addAll(page.entries());
                    return collect(entries, reader, page.remaining(), limit, deadline);
                });
            }
            Page<E> page = read.join();
            entries.addAll(page.entries());
            remaining = page.remaining();
        }
        return CompletableFuture.completedFuture(Collections.unmodifiableList(entries));
    }

    /**
     * Counts the keys in a range. Each page gets the full timeout, so that the timeout does not
     * limit the size of the range.
     */
    static CompletableFuture<Long> count(
            KvSender kv,
            KvMethod<CountRequest, CountResponse> method,
            KeyRange range,
            Deadline deadline) {
        PageReader<Long> partialCounts =
                (remaining, unusedLimit, unusedDeadline) ->
                        countPage(kv, method, remaining, deadline.renewed());
        return all(partialCounts, range, Long.MAX_VALUE, deadline)
                .thenApply(counts -> counts.stream().mapToLong(Long::longValue).sum());
    }

    /**
     * Counts the first page of a range. The count is the only entry, unless no key fits in the
     * range.
     */
    public static CompletableFuture<Page<Long>> countPage(
            KvSender kv,
            KvMethod<CountRequest, CountResponse> method,
            KeyRange range,
            Deadline deadline) {
        return readPage(
                kv,
                method,
                range,
                false,
                ScanPager::countRequest,
                response ->
                        new Chunk<>(
                                List.of(response.getCount()),
                                response.hasResumeKey(),
                                response.getResumeKey()),
                deadline);
    }

    private static CountRequest countRequest(RegionContext context, KeyRange range) {
        return CountRequest.newBuilder()
                .setContext(context)
                .setStartKey(toProto(range.startInclusive()))
                .setEndKey(toProto(range.endExclusive()))
                .build();
    }

    /** Iterates over a range and reads the next page only when the current one is exhausted. */
    static final class PagingIterator<E> implements Iterator<E> {
        private final BiFunction<KeyRange, Integer, Page<E>> reader;
        private long remainingLimit;
        private @Nullable KeyRange remainingRange;
        private Iterator<E> page;

        /**
         * Reads the first page.
         *
         * @param reader blocks while it reads the first page of a range, given the page's limit
         */
        PagingIterator(BiFunction<KeyRange, Integer, Page<E>> reader, KeyRange range, long limit) {
            this.reader = reader;
            this.remainingLimit = limit;
            this.page = read(range);
        }

        private Iterator<E> read(KeyRange range) {
            Page<E> next =
                    reader.apply(range, (int) Math.min(remainingLimit, ITERATOR_PAGE_ENTRIES));
            remainingLimit -= next.entries().size();
            remainingRange = next.remaining();
            return next.entries().iterator();
        }

        @Override
        public boolean hasNext() {
            while (!page.hasNext() && remainingLimit > 0 && remainingRange != null) {
                page = read(remainingRange);
            }
            return page.hasNext();
        }

        @Override
        public E next() {
            if (!hasNext()) {
                throw new NoSuchElementException();
            }
            return page.next();
        }
    }
}

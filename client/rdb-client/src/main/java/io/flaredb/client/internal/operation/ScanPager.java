package io.flaredb.client.internal.operation;

import static io.flaredb.client.internal.spi.KvMessageMapper.toBytes;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.CasScanRequest;
import io.flaredb.proto.kv.CasScanResponse;
import io.flaredb.proto.kv.CountRequest;
import io.flaredb.proto.kv.CountResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RawScanRequest;
import io.flaredb.proto.kv.RawScanResponse;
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
     * How the response of a paged RPC is read.
     *
     * @param resumeKey returns null if the region has no more keys in the range
     */
    record PageDecoder<R, E>(
            Function<R, List<E>> entries, Function<R, @Nullable ByteString> resumeKey) {}

    /** Returns a reader that sends a raw scan with the range and the limit of each page. */
    public static <E> PageReader<E> scan(
            KvSender kv, RawScanRequest request, Function<RawScanResponse, List<E>> entries) {
        var decoder = new PageDecoder<>(entries, r -> r.hasResumeKey() ? r.getResumeKey() : null);
        return (range, limit, deadline) ->
                readPage(
                        kv,
                        KvMethod.RAW_SCAN,
                        _ -> request.toBuilder().setLimit(limit).build(),
                        range,
                        request.getReverse(),
                        decoder,
                        deadline);
    }

    /** The same for a CAS scan. */
    public static <E> PageReader<E> scan(
            KvSender kv, CasScanRequest request, Function<CasScanResponse, List<E>> entries) {
        var decoder = new PageDecoder<>(entries, r -> r.hasResumeKey() ? r.getResumeKey() : null);
        return (range, limit, deadline) ->
                readPage(
                        kv,
                        KvMethod.CAS_SCAN,
                        _ -> request.toBuilder().setLimit(limit).build(),
                        range,
                        request.getReverse(),
                        decoder,
                        deadline);
    }

    /**
     * Reads one page from the first region of a range or, in reverse, from its last region.
     *
     * @param request receives the context and the part of the range that is in the region
     */
    static <Q, R, E> CompletableFuture<Page<E>> readPage(
            KvSender kv,
            KvMethod<Q, R> method,
            Function<RegionRef, Q> request,
            KeyRange range,
            boolean reverse,
            PageDecoder<R, E> decoder,
            Deadline deadline) {
        Bytes routingKey = reverse ? lastKeyBefore(range.endExclusive()) : range.startInclusive();
        if (!range.contains(routingKey)) { // no valid key fits in the range
            return emptyPage();
        }
        return kv.read(
                method,
                routingKey,
                region ->
                        method.withContext(
                                KvMessageMapper.withRange(
                                        method,
                                        request.apply(region),
                                        range.intersect(region.range())),
                                region.context()),
                (region, response) ->
                        new Page<>(
                                decoder.entries().apply(response),
                                remaining(
                                        range,
                                        region,
                                        decoder.resumeKey().apply(response),
                                        reverse)),
                deadline);
    }

    private static @Nullable KeyRange remaining(
            KeyRange range, RegionRef region, @Nullable ByteString resumeKey, boolean reverse) {
        if (resumeKey == null) {
            KeyRange requested = range.intersect(region.range());
            return reverse
                    ? KeyPartitioner.before(range, requested)
                    : KeyPartitioner.after(range, requested);
        }
        return reverse
                ? new KeyRange(range.startInclusive(), toBytes(resumeKey))
                : new KeyRange(toBytes(resumeKey), range.endExclusive());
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
        return collect(
                new ArrayList<>(),
                (rest, pageLimit) -> reader.read(rest, pageLimit, deadline),
                range,
                limit);
    }

    /**
     * Like the other overload, for an RPC that has no limit. The last page may exceed the limit.
     */
    static <E> CompletableFuture<List<E>> all(
            Function<KeyRange, CompletableFuture<Page<E>>> reader, KeyRange range, long limit) {
        ArgumentValidator.checkRange(range);
        return collect(new ArrayList<>(), (rest, pageLimit) -> reader.apply(rest), range, limit);
    }

    /** Loops while pages are available immediately, because recursion could overflow the stack. */
    private static <E> CompletableFuture<List<E>> collect(
            List<E> entries,
            BiFunction<KeyRange, Integer, CompletableFuture<Page<E>>> reader,
            @Nullable KeyRange range,
            long limit) {
        KeyRange remaining = range;
        while (remaining != null && entries.size() < limit) {
            int pageLimit = (int) Math.min(limit - entries.size(), SizeLimits.MAX_BATCH_ENTRIES);
            CompletableFuture<Page<E>> read = reader.apply(remaining, pageLimit);
            if (!Futures.hasSucceeded(read)) {
                return read.thenCompose(page -> {
                    entries.addAll(page.entries());
                    return collect(entries, reader, page.remaining(), limit);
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
        return all(
                        remaining -> countPage(kv, method, remaining, deadline.renewed()),
                        range,
                        Long.MAX_VALUE)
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
                // Only a page that another one follows may need a validation.
                region ->
                        CountRequest.newBuilder()
                                .setSummarizeVersions(
                                        !range.intersect(region.range()).equals(range))
                                .build(),
                range,
                false,
                new PageDecoder<CountResponse, Long>(
                        r -> List.of(r.getCount()),
                        r -> r.hasResumeKey() ? r.getResumeKey() : null),
                deadline);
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

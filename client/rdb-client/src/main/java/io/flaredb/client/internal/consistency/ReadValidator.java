package io.flaredb.client.internal.consistency;

import com.google.common.collect.Lists;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Records the linearizable reads that it sends, and then checks that they have seen one state.
 *
 * <p>Every second read starts after all first reads have ended. If no page has changed between its
 * two reads, all pages were current at the moment between the rounds. A page that was read after
 * all others is itself such a moment, and needs no second read. A single page therefore costs no
 * further request. Thread-safe.
 */
public final class ReadValidator implements KvSender {
    /** The reads that can be validated. */
    public static final Set<KvMethod<?, ?>> METHODS =
            Set.of(KvMethod.CAS_SCAN, KvMethod.CAS_COUNT, KvMethod.CAS_BATCH_GET);

    private static final int MAX_CONCURRENT_REQUESTS = 16;

    /** A read, with the number of reads that had ended before it started. */
    private record RecordedRead(ObservedPage page, KeyRange region, int predecessors) {}

    private record Response<T>(T result, RecordedRead read) {}

    private final KvSender sender;

    @GuardedBy("this")
    private final List<RecordedRead> reads = new ArrayList<>(); // in the order of their ends

    ReadValidator(KvSender sender) {
        this.sender = sender;
    }

    @Override
    public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
        return sender.locate(key, deadline);
    }

    @Override
    public <Q, R, T> CompletableFuture<T> read(
            KvMethod<Q, R> method,
            Bytes key,
            Function<RegionRef, Q> request,
            BiFunction<RegionRef, R, T> result,
            Deadline deadline) {
        int predecessors = readCount();
        BiFunction<RegionRef, R, Response<T>> observe =
                (region, response) ->
                        new Response<>(
                                result.apply(region, response),
                                new RecordedRead(
                                        ObservedPage.of(request.apply(region), response),
                                        region.range(),
                                        predecessors));
        return sender.read(method, key, request, observe, deadline).thenApply(this::add);
    }

    @Override
    public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
            KvWrite<Q, R, T> write, Deadline deadline) {
        return sender.write(write, deadline);
    }

    private synchronized int readCount() {
        return reads.size();
    }

    private synchronized <T> T add(Response<T> response) {
        reads.add(response.read());
        return response.result();
    }

    /**
     * Returns true only if the reads have seen one state. Call it after all of them have ended.
     *
     * @param deadlines returns the deadline of each request
     */
    CompletableFuture<Boolean> validate(Supplier<Deadline> deadlines) {
        CompletableFuture<Boolean> valid = CompletableFuture.completedFuture(canValidate());
        for (var pages : Lists.partition(pagesToValidate(), MAX_CONCURRENT_REQUESTS)) {
            valid =
                    valid.thenCompose(soFar ->
                            soFar
                                    ? areUnchanged(pages, deadlines.get())
                                    : CompletableFuture.completedFuture(false));
        }
        return valid;
    }

    private CompletableFuture<Boolean> areUnchanged(List<ObservedPage> pages, Deadline deadline) {
        var checks = pages.stream().map(page -> page.isUnchanged(sender, deadline)).toList();
        return Futures.forEach(checks, check -> check)
                .thenApply(_ -> checks.stream().allMatch(CompletableFuture::join));
    }

    private synchronized List<ObservedPage> pagesToValidate() {
        int count = reads.size();
        boolean lastFollowsAll = count > 0 && reads.getLast().predecessors() == count - 1;
        return reads.stream()
                .limit(lastFollowsAll ? count - 1 : count)
                .map(RecordedRead::page)
                .toList();
    }

    /** Returns false if a response lacks the fields that its validation needs. */
    boolean canValidate() {
        return pagesToValidate().stream().allMatch(ObservedPage::canValidate);
    }

    /** Returns the number of keys that the reads have visited. */
    synchronized long keyCount() {
        return reads.stream().mapToLong(read -> read.page().keyCount()).sum();
    }

    /** Returns the range of the region of each read. */
    synchronized List<KeyRange> regions() {
        return reads.stream().map(RecordedRead::region).toList();
    }
}

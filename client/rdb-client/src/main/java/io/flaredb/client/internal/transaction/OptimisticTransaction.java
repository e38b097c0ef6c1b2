package io.flaredb.client.internal.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.CounterFormat;
import io.flaredb.client.Expiry;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.operation.ArgumentValidator;
import io.flaredb.client.internal.operation.RetriedFunction;
import io.flaredb.client.transaction.AsyncTransaction;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;

/**
 * Implements one run of a transaction with plain linearizable reads, which it merges with the run's
 * own writes. Thread-safe.
 */
final class OptimisticTransaction implements AsyncTransaction {
    private final ReadWriteSet state;
    private final PriorityTracker priority;
    private final LoopDetector loops;
    private final Deadline deadline;
    private final RetriedFunction body;
    private final Executor executor;

    /**
     * Creates the service.
     *
     * @param executor completes the reads
     */
    OptimisticTransaction(
            ReadWriteSet state,
            PriorityTracker priority,
            LoopDetector loops,
            Deadline deadline,
            RetriedFunction body,
            Executor executor) {
        this.state = state;
        this.priority = priority;
        this.loops = loops;
        this.deadline = deadline;
        this.body = body;
        this.executor = executor;
    }

    @Override
    public void put(Bytes key, Bytes value, Expiry expiry) {
        ArgumentValidator.checkKey(key);
        ArgumentValidator.checkValue(value);
        ArgumentValidator.checkExpiry(expiry);
        body.checkOverwrite(key, state::isValidated);
        state.addWrite(key, value, expiry);
    }

    @Override
    public void increment(Bytes key, long delta, Expiry expiry) {
        ArgumentValidator.checkKey(key);
        ArgumentValidator.checkExpiry(expiry);
        state.addIncrement(key, delta, expiry);
    }

    @Override
    public void delete(Bytes key) {
        ArgumentValidator.checkKey(key);
        body.checkOverwrite(key, state::isValidated);
        state.addWrite(key, null, Expiry.none()); // a later put creates a permanent key
    }

    @Override
    public CompletableFuture<Optional<VersionedValue>> get(Bytes key) {
        return start(() -> {
            ArgumentValidator.checkKey(key);
            KeyState current = state.stateOf(key);
            return current.isKnown()
                    ? loops.onRepeatedRead().thenApply(_ -> current.visible())
                    : priority.readerOf(List.of(key))
                            .read(key, deadline)
                            .thenApply(value -> state.addRead(current, value));
        });
    }

    @Override
    public CompletableFuture<Map<Bytes, VersionedValue>> batchGet(Collection<Bytes> keys) {
        return start(() -> {
            List<Bytes> wanted = List.copyOf(keys);
            List<KeyState> states = wanted.stream().map(state::stateOf).toList();
            List<Bytes> unread =
                    states.stream().filter(each -> !each.isKnown()).map(KeyState::key).toList();
            return pass(unread.isEmpty())
                    .thenCompose(_ -> priority.readerOf(wanted).readAll(unread, deadline))
                    .thenApply(stored -> {
                        Map<Bytes, VersionedValue> found = new LinkedHashMap<>();
                        for (KeyState each : states) {
                            var visible =
                                    each.isKnown()
                                            ? each.visible()
                                            : state.addRead(
                                                    each,
                                                    Optional.ofNullable(stored.get(each.key())));
                            visible.ifPresent(value -> found.put(each.key(), value));
                        }
                        return Collections.unmodifiableMap(found);
                    });
        });
    }

    @Override
    public CompletableFuture<List<VersionedEntry>> scan(KeyRange range, ScanOptions options) {
        return start(() -> {
            var written = state.writtenIn(range);
            if (range.isEmpty() || options.limit() == 0) {
                return CompletableFuture.completedFuture(List.of());
            }
            // One entry beyond the maximum reveals an oversized scan.
            long limit =
                    Math.min(options.limit(), SizeLimits.MAX_TRANSACTION_SCANNED_KEYS + 1)
                            + written.stream().filter(KeyState::isDeleted).count();
            return pass(state.hasScanned(range))
                    .thenCompose(_ ->
                            priority.readerOf(range)
                                    .scanAll(range, options.withLimit(limit), deadline))
                    .thenApply(stored -> {
                        List<VersionedEntry> visible = merge(stored, written, options);
                        KeyRange covered = coveredPart(range, visible, options);
                        state.addScan(
                                covered,
                                stored.stream()
                                        .filter(entry -> covered.contains(entry.key()))
                                        .toList());
                        return visible;
                    });
        });
    }

    private CompletableFuture<Void> pass(boolean isRepeated) {
        return isRepeated ? loops.onRepeatedRead() : CompletableFuture.completedFuture(null);
    }

    private static List<VersionedEntry> merge(
            List<VersionedEntry> stored, List<KeyState> written, ScanOptions options) {
        NavigableMap<Bytes, VersionedEntry> merged = new TreeMap<>();
        stored.forEach(entry -> merged.put(entry.key(), entry));
        for (KeyState own : written) {
            Optional<VersionedValue> scanned =
                    Optional.ofNullable(merged.remove(own.key()))
                            .map(entry ->
                                    new VersionedValue(
                                            entry.version(),
                                            options.keysOnly() ? CounterFormat.ZERO : entry.value(),
                                            entry.ttl(),
                                            entry.lease()));
            (own.isKnown() ? own : own.withStored(scanned))
                    .visible()
                    .ifPresent(put ->
                            merged.put(
                                    own.key(),
                                    new VersionedEntry(
                                            own.key(),
                                            put.version(),
                                            options.keysOnly() ? Bytes.EMPTY : put.value(),
                                            put.ttl(),
                                            put.lease())));
        }
        return (options.reverse() ? merged.descendingMap() : merged)
                .values().stream().limit(options.limit()).toList();
    }

    /** Returns the part of a range on which the result of a scan depends. */
    private static KeyRange coveredPart(
            KeyRange range, List<VersionedEntry> result, ScanOptions options) {
        if (result.size() < options.limit()) {
            return range;
        }
        Bytes last = result.get(result.size() - 1).key();
        return options.reverse()
                ? new KeyRange(last, range.endExclusive())
                : new KeyRange(range.startInclusive(), last.next());
    }

    private <T> CompletableFuture<T> start(Supplier<CompletableFuture<T>> read) {
        if (deadline.isExpired()) {
            return CompletableFuture.failedFuture(TransactionRunner.timedOut(deadline));
        }
        return body.continueAfter(Futures.started(read), executor);
    }
}

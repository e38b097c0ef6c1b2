package io.flaredb.client.internal.transaction;

import com.google.common.collect.Lists;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.CounterFormat;
import io.flaredb.client.Expiry;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.operation.ArgumentValidator;
import io.flaredb.client.internal.operation.AsyncCasClient;
import io.flaredb.client.transaction.AsyncTransaction;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * Implements one run of a transaction with plain linearizable reads, which it merges with the run's
 * own writes. Thread-safe.
 *
 * @param executor completes the reads
 */
record OptimisticTransaction(
        ReadWriteSet state, PriorityTracker priority, Deadline deadline, Executor executor)
        implements AsyncTransaction {
    @Override
    public void put(Bytes key, Bytes value, Expiry expiry) {
        ArgumentValidator.checkKey(key);
        ArgumentValidator.checkValue(value);
        ArgumentValidator.checkExpiry(expiry);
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
        state.addWrite(key, null, Expiry.none()); // a later put creates a permanent key
    }

    @Override
    public CompletableFuture<Optional<VersionedValue>> get(Bytes key) {
        return start(() -> {
            ArgumentValidator.checkKey(key);
            KeyState current = state.stateOf(key);
            return current.isKnown()
                    ? CompletableFuture.completedFuture(current.visible())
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
            return priority.readerOf(wanted)
                    .readAll(
                            states.stream()
                                    .filter(each -> !each.isKnown())
                                    .map(KeyState::key)
                                    .toList(),
                            deadline)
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
            Set<Bytes> deleted =
                    written.stream()
                            .filter(KeyState::isDeleted)
                            .map(KeyState::key)
                            .collect(Collectors.toSet());
            return scanStored(
                            priority.readerOf(range),
                            partsOf(range, deleted, options),
                            deleted,
                            options,
                            new ArrayList<>())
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

    /**
     * A scan must read an extra entry for each of the run's deletes, and with priority it reserves
     * all that it reads. The keys before and after the deletes are then scanned separately.
     */
    private List<KeyRange> partsOf(KeyRange range, Set<Bytes> deleted, ScanOptions options) {
        if (deleted.isEmpty() || priority.timestamp() == 0) {
            return List.of(range);
        }
        Bytes first = Collections.min(deleted);
        Bytes end = Collections.max(deleted).next();
        List<KeyRange> parts =
                List.of(
                        new KeyRange(range.startInclusive(), first),
                        new KeyRange(first, end),
                        new KeyRange(end, range.endExclusive()));
        return options.reverse() ? Lists.reverse(parts) : parts;
    }

    /** Adds the entries of consecutive ranges to {@code stored}, until enough are not deleted. */
    private CompletableFuture<List<VersionedEntry>> scanStored(
            AsyncCasClient reader,
            List<KeyRange> parts,
            Set<Bytes> deleted,
            ScanOptions options,
            List<VersionedEntry> stored) {
        // One entry beyond the maximum reveals an oversized scan.
        long missing =
                Math.min(options.limit(), SizeLimits.MAX_TRANSACTION_SCANNED_KEYS + 1)
                        - stored.stream().filter(each -> !deleted.contains(each.key())).count();
        if (parts.isEmpty() || missing <= 0) {
            return CompletableFuture.completedFuture(stored);
        }
        KeyRange part = parts.get(0);
        long limit = missing + deleted.stream().filter(part::contains).count();
        return reader.scanner()
                .scanAll(part, options.withLimit(limit), deadline)
                .thenCompose(entries -> {
                    stored.addAll(entries);
                    return scanStored(
                            reader, parts.subList(1, parts.size()), deleted, options, stored);
                });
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
        // Also ends a body that inconsistent reads have sent into a loop.
        if (deadline.isExpired()) {
            return CompletableFuture.failedFuture(TransactionRunner.timedOut(deadline));
        }
        return Futures.completeOn(executor, Futures.started(read));
    }
}

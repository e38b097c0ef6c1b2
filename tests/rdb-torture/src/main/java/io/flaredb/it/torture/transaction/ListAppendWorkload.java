package io.flaredb.it.torture.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.FlareDb;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.client.transaction.Transaction;
import io.flaredb.it.history.append.ListOperation;
import io.flaredb.it.history.append.ListTransaction;
import io.flaredb.it.history.append.ListTransaction.Status;
import io.flaredb.it.torture.workload.OperationExecutor;
import io.flaredb.it.torture.workload.OperationExecutor.Result;
import io.flaredb.it.torture.workload.OperationStats.Kind;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Reads and appends to the same lists with transactions, batches, plain CAS operations and
 * snapshots, and records the history for {@link ListAppendChecker}. Thread-safe.
 */
final class ListAppendWorkload {
    private static final int MAX_STEPS = 4;

    private final ListKeys keys;
    private final OperationExecutor executor;
    private final AtomicInteger lastElement = new AtomicInteger();
    private final Queue<ListTransaction> history = new ConcurrentLinkedQueue<>();

    ListAppendWorkload(ListKeys keys, OperationExecutor executor) {
        this.keys = keys;
        this.executor = executor;
    }

    void step(FlareDb db, RandomGenerator random) {
        switch (random.nextInt(10)) {
            case 0 -> get(db, keys.randomGroup(random).any(random));
            case 1 -> put(db, keys.randomGroup(random).any(random));
            case 2, 3 -> batch(db, random);
            default -> transaction(db, random);
        }
    }

    private void transaction(FlareDb db, RandomGenerator random) {
        Attempt attempt = new Attempt(Kind.LIST_TRANSACTION);
        List<ListKeys.Group> groups = List.of(keys.randomGroup(random), keys.randomGroup(random));
        long seed = random.nextLong();
        Function<Transaction, Boolean> body =
                tx -> {
                    attempt.abortEarlierRun();
                    Random steps = new Random(seed);
                    for (int remaining = steps.nextInt(MAX_STEPS) + 1; remaining > 0; remaining--) {
                        transactionStep(
                                tx, attempt, groups.get(steps.nextInt(groups.size())), steps);
                    }
                    return true;
                };
        attempt.finishWithTimestamp(
                executor.executeAndResolve(
                        attempt.kind,
                        () -> db.transaction(body).timestamp(),
                        outcome -> ((WriteOutcome.Commit) outcome).timestamp()));
    }

    private static void transactionStep(
            Transaction tx, Attempt attempt, ListKeys.Group group, RandomGenerator random) {
        Bytes key = group.any(random);
        switch (random.nextInt(4)) {
            case 0 -> attempt.read(key, valueOf(tx.get(key)));
            case 1 ->
                    attempt.scanned(
                            group,
                            tx.scan(
                                    group.range(),
                                    ScanOptions.DEFAULT.withReverse(random.nextBoolean())));
            default -> tx.put(key, attempt.append(key, valueOf(tx.get(key))));
        }
    }

    /** A batch that succeeds has atomically read the lists whose versions it expected. */
    private void batch(FlareDb db, RandomGenerator random) {
        Attempt attempt = new Attempt(Kind.LIST_BATCH);
        List<CasOperation> operations = new ArrayList<>();
        for (Bytes key :
                Stream.generate(() -> keys.randomGroup(random).any(random))
                        .limit(3)
                        .distinct()
                        .toList()) {
            if (!(get(db, key) instanceof Result.Completed<Optional<VersionedValue>>(var found))) {
                return;
            }
            if (random.nextInt(3) == 0) {
                attempt.read(key, valueOf(found));
                operations.add(CasOperation.check(key, versionOf(found)));
            } else {
                operations.add(
                        CasOperation.swap(
                                key, versionOf(found), attempt.append(key, valueOf(found))));
            }
        }
        attempt.startNanos = executor.nanos();
        attempt.finish(
                executor.executeAndResolve(
                        attempt.kind,
                        () -> db.cas().batch(operations),
                        outcome -> ((WriteOutcome.Batch) outcome).result()),
                CasBatchResult.Swapped.class::isInstance);
    }

    private void put(FlareDb db, Bytes key) {
        if (get(db, key) instanceof Result.Completed<Optional<VersionedValue>>(var found)) {
            Attempt attempt = new Attempt(Kind.LIST_PUT);
            Bytes value = attempt.append(key, valueOf(found));
            attempt.finish(
                    executor.executeAndResolve(
                            attempt.kind,
                            () -> db.cas().put(key, versionOf(found), value),
                            outcome -> ((WriteOutcome.Swap) outcome).result()),
                    CasResult.Swapped.class::isInstance);
        }
    }

    private Result<Optional<VersionedValue>> get(FlareDb db, Bytes key) {
        Attempt attempt = new Attempt(Kind.LIST_GET);
        Result<Optional<VersionedValue>> result =
                executor.attempt(
                        attempt.kind,
                        () -> {
                            Optional<VersionedValue> found = db.cas().get(key);
                            attempt.read(key, valueOf(found));
                            return found;
                        });
        attempt.finish(result, _ -> true);
        return result;
    }

    void snapshotStep(FlareDb db, RandomGenerator random) {
        Attempt attempt = new Attempt(Kind.LIST_SNAPSHOT);
        Consumer<Snapshot> reads =
                snapshot -> {
                    for (int i = 0; i < MAX_STEPS; i++) {
                        ListKeys.Group group = keys.randomGroup(random);
                        attempt.scanned(group, snapshot.scan(group.range()));
                        Bytes key = group.any(random);
                        attempt.read(key, valueOf(snapshot.get(key)));
                    }
                };
        attempt.finishWithTimestamp(
                executor.attempt(attempt.kind, () -> ShortSnapshot.read(db, KeyRange.ALL, reads)));
    }

    /**
     * Adds reads of these keys to the history. They are separate, because a batch get is not
     * atomic.
     */
    void readFinalValues(FlareDb db, List<Bytes> chunk) {
        Map<Bytes, Attempt> attempts =
                chunk.stream()
                        .collect(Collectors.toMap(key -> key, _ -> new Attempt(Kind.LIST_GET)));
        Map<Bytes, VersionedValue> found = db.cas().batchGet(chunk);
        attempts.forEach((key, attempt) -> {
            attempt.read(key, valueOf(Optional.ofNullable(found.get(key))));
            attempt.record(Status.COMMITTED);
        });
    }

    List<ListTransaction> history() {
        return List.copyOf(history);
    }

    private static Bytes valueOf(Optional<VersionedValue> found) {
        return found.map(VersionedValue::value).orElse(Bytes.EMPTY);
    }

    private static long versionOf(Optional<VersionedValue> found) {
        return found.map(VersionedValue::version).orElse(0L);
    }

    /**
     * Collects the steps of one atomic operation. A list is stored as numbers separated by spaces.
     */
    private final class Attempt {
        final Kind kind;
        final List<ListOperation> operations = new ArrayList<>();
        long startNanos = executor.nanos();
        OptionalLong timestamp = OptionalLong.empty();

        Attempt(Kind kind) {
            this.kind = kind;
        }

        void read(Bytes key, Bytes list) {
            int[] elements =
                    list.isEmpty()
                            ? new int[0]
                            : Stream.of(list.utf8().split(" "))
                                    .mapToInt(Integer::parseInt)
                                    .toArray();
            operations.add(new ListOperation.Read(key.utf8().intern(), elements));
        }

        void scanned(ListKeys.Group group, Iterable<VersionedEntry> entries) {
            Map<Bytes, Bytes> found = new HashMap<>();
            entries.forEach(entry -> found.put(entry.key(), entry.value()));
            group.keys().forEach(key -> read(key, found.getOrDefault(key, Bytes.EMPTY)));
        }

        /** Records a read of the list and the append of a new element, and returns the new list. */
        Bytes append(Bytes key, Bytes list) {
            read(key, list);
            int element = lastElement.incrementAndGet();
            operations.add(new ListOperation.Append(key.utf8().intern(), element));
            return Bytes.utf8((list.utf8() + " " + element).strip());
        }

        /** A body that runs again promises that its earlier run will never commit. */
        void abortEarlierRun() {
            operations.removeIf(ListOperation.Read.class::isInstance);
            record(Status.ABORTED);
        }

        void finishWithTimestamp(Result<Long> result) {
            if (result instanceof Result.Completed<Long>(var value)) {
                timestamp = OptionalLong.of(value);
            }
            finish(result, _ -> true);
        }

        <A> void finish(Result<A> result, Predicate<A> isCommitted) {
            record(
                    switch (result) {
                        case Result.Completed<A>(var response) ->
                                isCommitted.test(response) ? Status.COMMITTED : Status.ABORTED;
                        case Result.NoEffect<A> _ -> Status.ABORTED;
                        case Result.Unknown<A> _ -> Status.UNKNOWN;
                    });
        }

        void record(Status status) {
            if (!operations.isEmpty()) {
                history.add(
                        new ListTransaction(
                                kind.name(),
                                status,
                                startNanos,
                                executor.nanos(),
                                timestamp,
                                operations));
                operations.clear();
            }
        }
    }
}

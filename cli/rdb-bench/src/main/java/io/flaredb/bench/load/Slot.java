package io.flaredb.bench.load;

import io.flaredb.bench.DataSet;
import io.flaredb.bench.Target;
import io.flaredb.bench.Workload;
import io.flaredb.bytes.Bytes;
import java.util.List;
import java.util.OptionalLong;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;

/**
 * One unit of a load's concurrency: runs one operation at a time.
 *
 * <p>CAS keys are partitioned among the slots, so {@link Workload#CAS} never causes conflicts. Not
 * thread-safe; each operation starts after the previous one has completed.
 */
final class Slot {
    static final int SCAN_ENTRIES = 100;

    private static final int GET_PERCENT = 50;
    private static final int PUT_PERCENT = 45;

    private final int client;
    private final Target target;
    private final KeySpace space;
    private final CoordinationLoad coordination;
    private final Workload workload;
    private final int number;
    private final int slots;
    private final int ownKeys;
    private final SplittableRandom random;

    /**
     * Creates a slot.
     *
     * @param clients the clients, which are assigned to slots round-robin
     * @param number this slot's zero-based index
     * @param slots the total number of slots
     */
    Slot(
            List<? extends Target> clients,
            KeySpace space,
            CoordinationLoad coordination,
            Workload workload,
            int number,
            int slots,
            SplittableRandom random) {
        this.client = number % clients.size();
        this.target = clients.get(client);
        this.space = space;
        this.coordination = coordination;
        this.workload = workload;
        this.number = number;
        this.slots = slots;
        this.ownKeys = (space.keys() - number + slots - 1) / slots;
        this.random = random;
    }

    /** Returns the index of the client that this slot uses. */
    int client() {
        return client;
    }

    /** Starts the next operation. Failures are reported through the future and never thrown. */
    CompletableFuture<OperationResult> begin() {
        try {
            return operation();
        } catch (RuntimeException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    private CompletableFuture<OperationResult> operation() {
        return switch (workload) {
            case PUT -> put();
            case GET -> get();
            case GET_STALE -> target.getStale(randomKey()).thenApply(Slot::found);
            case CAS -> swap();
            case CAS_CONTENDED -> contendedSwap();
            case SCAN -> scan();
            case TRANSFER -> transfer();
            case MIXED -> mixed();
            case TSO -> target.timestamp().thenApply(timestamp -> OperationResult.DONE);
            case WATCH_LATENCY, WATCH_FANOUT ->
                    coordination.writeAndAwaitEvents(target, number, space.value(random));
            case LOCK -> coordination.lockAndUnlock(number);
        };
    }

    private CompletableFuture<OperationResult> put() {
        return target.put(randomKey(), space.value(random)).thenApply(done -> OperationResult.DONE);
    }

    private CompletableFuture<OperationResult> get() {
        return target.get(randomKey()).thenApply(Slot::found);
    }

    private static OperationResult found(boolean found) {
        return found ? OperationResult.DONE : OperationResult.MISSING;
    }

    private CompletableFuture<OperationResult> scan() {
        int start = random.nextInt(Math.max(1, space.keys() - SCAN_ENTRIES + 1));
        int written = Math.min(SCAN_ENTRIES, space.keys() - start);
        return target.scan(DataSet.key(start), SCAN_ENTRIES)
                .thenApply(entries -> found(entries >= written));
    }

    private CompletableFuture<OperationResult> mixed() {
        int percent = random.nextInt(100);
        if (percent < GET_PERCENT) {
            return get();
        }
        return percent < GET_PERCENT + PUT_PERCENT ? put() : swap();
    }

    private CompletableFuture<OperationResult> swap() {
        int key = number + random.nextInt(ownKeys) * slots;
        Bytes name = DataSet.key(key);
        Bytes value = space.value(random);
        // The version is unknown after a failure, so the operation includes a read.
        CompletableFuture<OptionalLong> swapped =
                space.isVersionKnown(key)
                        ? target.swap(name, space.version(key), value)
                        : target.version(name)
                                .thenCompose(version -> target.swap(name, version, value));
        return swapped.whenComplete(
                        (version, failure) -> {
                            if (failure == null && version.isPresent()) {
                                space.setVersion(key, version.getAsLong());
                            } else {
                                space.invalidateVersion(key);
                            }
                        })
                .thenApply(Slot::swapped);
    }

    private CompletableFuture<OperationResult> contendedSwap() {
        Bytes key = DataSet.contendedKey(random.nextInt(space.contendedKeys()));
        Bytes value = space.value(random);
        return target.version(key)
                .thenCompose(version -> target.swap(key, version, value))
                .thenApply(Slot::swapped);
    }

    private CompletableFuture<OperationResult> transfer() {
        int from = random.nextInt(space.keys());
        int to = (from + random.nextInt(1, space.keys())) % space.keys();
        return target.transfer(DataSet.account(from), DataSet.account(to))
                .thenApply(done -> OperationResult.DONE);
    }

    private static OperationResult swapped(OptionalLong version) {
        return version.isPresent() ? OperationResult.DONE : OperationResult.CONFLICT;
    }

    private Bytes randomKey() {
        return DataSet.key(random.nextInt(space.keys()));
    }
}

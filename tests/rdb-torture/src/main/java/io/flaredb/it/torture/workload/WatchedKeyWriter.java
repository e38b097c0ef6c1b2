package io.flaredb.it.torture.workload;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.it.torture.verdict.WatchAudit;
import io.flaredb.it.torture.verdict.WatchAudit.Change;
import io.flaredb.it.torture.workload.OperationExecutor.Result;
import io.flaredb.it.torture.workload.OperationStats.Kind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;

/**
 * The only writer of some watched keys. It records their exact history, and replaces a group of
 * keys after a write with an unknown outcome. Confined to one thread.
 */
final class WatchedKeyWriter {
    private static final int KEYS_PER_GROUP = 4;
    private static final int MAX_TTL_MILLIS = 3_000;

    private final String prefix;
    private final FlareDb db;
    private final OperationExecutor executor;
    private final WatchAudit audit;
    private final RandomGenerator random;
    private final List<List<WorkloadKey>> groupsByRegion = new ArrayList<>();

    /** The versions of the keys that exist. */
    private final Map<Bytes, Long> versions = new HashMap<>();

    private long sequence;

    /**
     * Creates a writer.
     *
     * @param prefix follows the region's prefix in every key
     */
    WatchedKeyWriter(
            String prefix,
            FlareDb db,
            int regions,
            OperationExecutor executor,
            WatchAudit audit,
            RandomGenerator random) {
        this.prefix = prefix;
        this.db = db;
        this.executor = executor;
        this.audit = audit;
        this.random = random;
        for (int region = 0; region < regions; region++) {
            groupsByRegion.add(newGroup(region));
        }
    }

    private List<WorkloadKey> newGroup(int region) {
        String name = KeyPool.keyOf(region, prefix + sequence++ + "-");
        return IntStream.range(0, KEYS_PER_GROUP)
                .mapToObj(i -> new WorkloadKey(name + i, region))
                .toList();
    }

    void step() {
        int region = random.nextInt(groupsByRegion.size());
        int from = random.nextInt(KEYS_PER_GROUP);
        List<WorkloadKey> adjacent =
                groupsByRegion.get(region).subList(from, random.nextInt(from, KEYS_PER_GROUP) + 1);
        switch (random.nextInt(20)) {
            case 0 -> putExpiring(region, Expiry.after(randomTtl()));
            case 1 -> putLeased(region);
            case 2, 3 -> deleteRange(adjacent);
            default -> batch(adjacent);
        }
    }

    private Duration randomTtl() {
        return Duration.ofMillis(random.nextInt(1, MAX_TTL_MILLIS));
    }

    private Bytes uniqueValue() {
        return Bytes.utf8(Long.toString(sequence++));
    }

    /** Puts and deletes keys in one log entry, so that a watcher can resume within an entry. */
    private void batch(List<WorkloadKey> keys) {
        List<CasOperation> operations = new ArrayList<>();
        Map<Bytes, Change> changes = new LinkedHashMap<>();
        for (WorkloadKey each : keys) {
            Bytes key = each.bytes();
            long version = versions.getOrDefault(key, 0L);
            if (version != 0 && random.nextInt(5) == 0) {
                operations.add(CasOperation.delete(key, version));
                changes.put(key, Change.delete(version));
            } else {
                Bytes value = uniqueValue();
                operations.add(
                        random.nextBoolean()
                                ? CasOperation.put(key, value)
                                : CasOperation.swap(key, version, value));
                changes.put(key, Change.put(WatchAudit.UNKNOWN_VERSION, value));
            }
        }
        long start = executor.nanos();
        switch (executor.executeBatch(keys, () -> db.cas().batch(operations))) {
            case Result.Completed<CasBatchResult>(CasBatchResult.Swapped(var written)) -> {
                changes.replaceAll((key, change) ->
                        change.type() == WatchAudit.Type.PUT
                                ? Change.put(written.getOrDefault(key, 0L), change.value())
                                : change);
                acknowledged(changes, start);
            }
            case Result.Completed<CasBatchResult>(CasBatchResult.Conflict conflict) -> {
                replaceGroup(keys);
                throw new IllegalStateException("the only writer of its keys got " + conflict);
            }
            case Result.Unknown<CasBatchResult> _ -> unknown(keys, changes, start);
            case Result.NoEffect<CasBatchResult> _ -> {}
        }
    }

    private void deleteRange(List<WorkloadKey> keys) {
        Map<Bytes, Change> changes = new LinkedHashMap<>();
        for (WorkloadKey key : keys) {
            Long version = versions.get(key.bytes());
            if (version != null) {
                changes.put(key.bytes(), Change.delete(version));
            }
        }
        long start = executor.nanos();
        Result<Boolean> result =
                executor.attempt(
                        Kind.CAS_DELETE_RANGE,
                        () -> {
                            db.cas().deleteRange(KeyPool.rangeOf(keys));
                            return true;
                        });
        switch (result) {
            case Result.Completed<Boolean> _ -> acknowledged(changes, start);
            case Result.Unknown<Boolean> _ -> unknown(keys, changes, start);
            case Result.NoEffect<Boolean> _ -> {}
        }
    }

    private void acknowledged(Map<Bytes, Change> changes, long start) {
        long end = executor.nanos();
        changes.forEach((key, change) -> {
            audit.recordAcknowledged(key, change, start, end);
            if (change.type() == WatchAudit.Type.PUT) {
                versions.put(key, change.version());
            } else {
                versions.remove(key);
            }
        });
    }

    private void unknown(List<WorkloadKey> keys, Map<Bytes, Change> changes, long start) {
        changes.forEach((key, change) -> audit.recordUnknown(key, change, start));
        replaceGroup(keys);
    }

    private void replaceGroup(List<WorkloadKey> keys) {
        int region = keys.getFirst().region();
        groupsByRegion.set(region, newGroup(region));
    }

    private void putLeased(int region) {
        Duration ttl = randomTtl().plusSeconds(1);
        if (executor.attempt(Kind.LEASE_GRANT, () -> db.leases().grantUnmanaged(ttl))
                instanceof Result.Completed<LeaseId>(var lease)) {
            putExpiring(region, Expiry.lease(lease));
        }
    }

    /** Creates a key that is never written again, so its history is a put and an expiry. */
    private void putExpiring(int region, Expiry expiry) {
        Bytes key = Bytes.utf8(KeyPool.keyOf(region, prefix + "-expiring-" + sequence++));
        Bytes value = uniqueValue();
        long start = executor.nanos();
        switch (put(key, value, expiry)) {
            case Result.Completed<Long>(var version) -> {
                audit.recordAcknowledged(key, Change.put(version, value), start, executor.nanos());
                audit.recordEventual(key, Change.expire(version), start);
            }
            case Result.Unknown<Long> _ -> {
                audit.recordUnknown(key, Change.put(WatchAudit.UNKNOWN_VERSION, value), start);
                audit.recordUnknown(key, Change.expire(WatchAudit.UNKNOWN_VERSION), start);
            }
            case Result.NoEffect<Long> _ -> {}
        }
    }

    private Result<Long> put(Bytes key, Bytes value, Expiry expiry) {
        try {
            return executor.attempt(Kind.EXPIRY_PUT, () -> db.cas().put(key, value, expiry));
        } catch (LeaseEndedException e) {
            return new Result.NoEffect<>();
        }
    }
}

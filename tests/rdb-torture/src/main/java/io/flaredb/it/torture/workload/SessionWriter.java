package io.flaredb.it.torture.workload;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasOperation;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.VersionedEntry;
import io.flaredb.it.torture.workload.OperationStats.Kind;
import java.time.Duration;
import java.util.List;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;

/**
 * Keeps about twice as many keys with a TTL in one region as its deadline queue holds, and restarts
 * their TTLs while the leader refills the queue. Confined to one thread.
 */
final class SessionWriter {
    static final double STEPS_PER_SECOND = 4;

    private static final String PREFIX = KeyPool.keyOf(0, "session-");
    private static final int NEW_KEYS_PER_STEP = 20;

    /** An older key is never written again, so no later write can hide a lost deadline. */
    private static final int RECENT_KEYS = 400;

    private final FlareDb db;
    private final OperationExecutor executor;
    private final RandomGenerator random;
    private int nextKey = RECENT_KEYS;

    SessionWriter(FlareDb db, OperationExecutor executor, RandomGenerator random) {
        this.db = db;
        this.executor = executor;
        this.random = random;
    }

    void step() {
        IntStream refreshed =
                random.ints(NEW_KEYS_PER_STEP, nextKey - RECENT_KEYS, nextKey).distinct();
        IntStream created = IntStream.range(nextKey, nextKey + NEW_KEYS_PER_STEP);
        nextKey += NEW_KEYS_PER_STEP;
        List<CasOperation> puts = IntStream.concat(refreshed, created).mapToObj(this::put).toList();
        var _ = executor.attempt(Kind.EXPIRY_PUT, () -> db.cas().batch(puts));
    }

    private CasOperation put(int number) {
        Duration ttl = Duration.ofMillis(random.nextInt(3_000, 15_000));
        return CasOperation.put(Bytes.utf8(PREFIX + number), Bytes.EMPTY, Expiry.after(ttl));
    }

    /** Returns the first keys that have yet to expire. */
    static List<Bytes> unexpiredKeys(FlareDb reader) {
        return reader.cas().scan(KeyRange.startingWith(Bytes.utf8(PREFIX)), 100).stream()
                .map(VersionedEntry::key)
                .toList();
    }
}

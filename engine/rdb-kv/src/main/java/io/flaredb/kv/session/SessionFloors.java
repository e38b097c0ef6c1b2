package io.flaredb.kv.session;

import io.flaredb.kv.command.ClientRequestId;
import java.util.Collections;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.LongConsumer;

/**
 * The start times below which a region treats an unknown session as expired. Each owner has its own
 * floor, so a user who sends a false start time affects no other user. The shared floor covers the
 * sessions without an owner, and applies to every owner.
 *
 * <p>Confined to the apply thread.
 */
final class SessionFloors {
    /** Beyond this number, the lowest floor of an owner is merged into the shared floor. */
    static final int MAX_OWNERS = 16_384;

    private final NavigableMap<Long, Long> byOwner;
    private long shared;
    private long highest;

    SessionFloors(long shared, Map<Long, Long> byOwner) {
        this.shared = shared;
        this.byOwner = new TreeMap<>(byOwner);
        this.highest = byOwner.values().stream().reduce(shared, Math::max);
    }

    long shared() {
        return shared;
    }

    long highest() {
        return highest;
    }

    /** Returns the floors of the owners, ordered by owner. */
    Map<Long, Long> byOwner() {
        return Collections.unmodifiableMap(byOwner);
    }

    /** Returns the floor for a request. One without an owner may retry a write of any owner. */
    long of(long owner) {
        return owner == ClientRequestId.NO_OWNER
                ? highest
                : Math.max(shared, byOwner.getOrDefault(owner, 0L));
    }

    /**
     * Raises the floor of an owner, or the shared floor.
     *
     * @param onChange receives each owner whose entry in {@link #byOwner} may have changed
     */
    void raise(long owner, long millis, LongConsumer onChange) {

        highest = Math.max(highest, millis);
        if (owner == ClientRequestId.NO_OWNER) {
            shared = Math.max(shared, millis);
            return;
        }
        byOwner.merge(owner, millis, Math::max);
        onChange.accept(owner);
        if (byOwner.size() > MAX_OWNERS) {
            Map.Entry<Long, Long> lowest =
                    Collections.min(byOwner.entrySet(), Map.Entry.comparingByValue());
            long merged = lowest.getKey();
            shared = Math.max(shared, lowest.getValue());
            byOwner.remove(merged);
            onChange.accept(merged);
        }
    }
}

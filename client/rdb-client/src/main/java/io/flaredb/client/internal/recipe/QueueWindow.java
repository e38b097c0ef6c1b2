package io.flaredb.client.internal.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AsyncCasKv;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.VersionedEntry;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * Chooses the part of a lock's keys that a client watches, so that a handoff notifies a bounded
 * number of clients.
 *
 * <p>A client far from the front watches its first waiter and a few predecessors. Near the front,
 * it watches the holder and the first waiters. It watches a short queue completely, because that
 * watch also serves later acquisitions.
 */
final class QueueWindow {
    /** A client has this many handoffs of time to move its watch to the front. */
    private static final int LOOKAHEAD = 4;

    /** A window does not span this many consecutive waiters of other clients. */
    private static final int MAX_GAP = 24;

    private static final int MAX_SCANNED_KEYS = 256;
    private static final ScanOptions KEYS = ScanOptions.DEFAULT.withKeysOnly(true);

    /** A window that grows beyond this many keys per local contender is chosen again. */
    static final int MAX_KEYS_PER_CONTENDER = MAX_GAP + 2 * LOOKAHEAD;

    private QueueWindow() {}

    /**
     * Returns a window that contains the anchor.
     *
     * @param anchor the key of the client's holder, or else of its first waiter
     * @param localWaiters the keys of the client's waiters; must be thread-safe
     */
    static CompletableFuture<KeyRange> choose(
            AsyncCasKv cas, LockKeys keys, Bytes anchor, Set<Bytes> localWaiters) {
        if (anchor.equals(keys.name())) {
            return atFront(cas, keys, anchor, localWaiters);
        }
        return cas.scan(
                        new KeyRange(keys.name(), anchor),
                        KEYS.withReverse(true).withLimit(LOOKAHEAD))
                .thenCompose(ahead -> {
                    Bytes start =
                            ahead.size() < LOOKAHEAD ? keys.name() : ahead.get(LOOKAHEAD - 1).key();
                    return keys.parseWaiter(start) == null
                            ? atFront(cas, keys, anchor, localWaiters)
                            : CompletableFuture.completedFuture(new KeyRange(start, anchor.next()));
                });
    }

    private static CompletableFuture<KeyRange> atFront(
            AsyncCasKv cas, LockKeys keys, Bytes anchor, Set<Bytes> localWaiters) {
        int limit = Math.min(MAX_GAP + localWaiters.size(), MAX_SCANNED_KEYS);
        return cas.scan(
                        new KeyRange(anchor.next(), keys.range().endExclusive()),
                        KEYS.withLimit(limit))
                .thenApply(behind -> {
                    int count = countUntilGap(behind, localWaiters);
                    return count == behind.size() && count < limit
                            ? keys.range()
                            : new KeyRange(keys.name(), behind.get(count - 1).key().next());
                });
    }

    /** Includes the first keys of the gap, because a holder needs to know its successor. */
    private static int countUntilGap(List<VersionedEntry> waiters, Set<Bytes> localWaiters) {
        int gapStart = 0;
        for (int i = 0; i < waiters.size(); i++) {
            if (localWaiters.contains(waiters.get(i).key())) {
                gapStart = i + 1;
            } else if (i + 1 - gapStart == MAX_GAP) {
                return gapStart + LOOKAHEAD;
            }
        }
        return waiters.size();
    }
}

package io.flaredb.etcd.watch;

import com.google.common.collect.Iterables;
import io.flaredb.etcd.mvcc.EtcdMemory;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.server.watch.WatchResources;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.SequencedMap;
import java.util.SequencedSet;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The memory for revisions that exceed a page, from their collection until they are sent. It is
 * separate from the budget for unsent events, so that such a revision does not delay other
 * watchers. Confined to the dispatcher's loop.
 *
 * <p>Streams collect concurrently while their total is within the limit. Then only the oldest
 * continues, so the total stays below twice the limit, and one stalled client blocks no other.
 *
 * <p>A revision is on the heap only until it is sent, and shares {@link EtcdMemory#LARGE_REQUESTS}
 * with reads. If that budget is full, the oldest stream starts again later. It keeps its
 * reservation meanwhile, so that further reads cannot starve it.
 */
final class LargeRevisionMemory {
    /** A client gets another stall timeout for each part of this size. */
    private static final long BYTES_PER_STALL_TIMEOUT = 4 << 20;

    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    /** A blocked stream may no longer need its reservation, for example after a cancellation. */
    private static final long UNUSED_RESERVATION_NANOS = TimeUnit.SECONDS.toNanos(2);

    /** The total of all key spaces. */
    private static final AtomicLong PROCESS_BYTES = new AtomicLong();

    private record Oversized(EtcdWatcher watcher, long revision) {}

    private final long maxBytes;
    private final WatchResources resources;

    private final Consumer<EtcdWatchStream> schedule;
    // The oldest first.
    private final SequencedMap<EtcdWatchStream, Long> sizes = new LinkedHashMap<>();
    private final Map<EtcdWatchStream, Long> sendDeadlineNanos = new LinkedHashMap<>();
    private final SequencedSet<EtcdWatchStream> waiting = new LinkedHashSet<>();
    private final Map<EtcdWatchStream, MemoryBudget.Reservation> collected = new HashMap<>();
    private long totalBytes;

    /** The stream that has found the heap budget full, and has not collected anything since. */
    private @Nullable EtcdWatchStream blocked;

    private long blockedAtNanos;

    /** The last revision that did not fit. Similar watchers do not try to collect it. */
    private @Nullable Oversized oversized;

    LargeRevisionMemory(
            long maxBytes, WatchResources resources, Consumer<EtcdWatchStream> schedule) {
        this.maxBytes = maxBytes;
        this.resources = resources;

        this.schedule = schedule;
    }

    /** Returns whether a revision of this size cannot be collected, even after waiting. */
    boolean isTooLarge(EtcdWatcher watcher, long revision, long sizeBytes) {
        if (sizeBytes > maxBytes) {
            oversized = new Oversized(watcher, revision);
        }
        return Math.max(sizeBytes, sizeOf(watcher.stream())) + PROCESS_BYTES.get() - totalBytes
                        > maxBytes
                || (oversized != null
                        && oversized.revision() == revision
                        && watcher.includes(oversized.watcher()));
    }

    /** Sets the size of a stream's revision. If that fails, the stream must discard it and wait. */
    boolean tryGrow(EtcdWatchStream stream, long sizeBytes) {
        long grownBytes = Math.max(sizeBytes, sizeOf(stream));
        add(grownBytes - sizeOf(stream));
        sizes.put(stream, grownBytes);
        boolean isOldest = isOldestCollector(stream);
        boolean isWithinLimit =
                totalBytes <= maxBytes || (isOldest && totalBytes - grownBytes <= maxBytes);
        if (isWithinLimit && reserveHeap(stream, grownBytes)) {
            unblock(stream);
            return true;
        }
        if (isWithinLimit && isOldest) {
            blocked = stream;
            blockedAtNanos = resources.scheduler().nanoTime();
        } else {
            forget(stream);
        }
        waiting.add(stream);
        return false;
    }

    /** Reserves the memory in any case, and returns whether the budget holds it. */
    private boolean reserveHeap(EtcdWatchStream stream, long sizeBytes) {
        MemoryBudget budget = EtcdMemory.LARGE_REQUESTS;
        var reservation = collected.computeIfAbsent(stream, _ -> budget.newReservation(""));
        // The largest revision must fit beside the log entries that are being applied.
        reservation.add(Math.min(sizeBytes, budget.maxBytes() / 8 * 7) - reservation.sizeBytes());
        return budget.usedBytes() <= budget.maxBytes();
    }

    private void releaseHeap(EtcdWatchStream stream) {
        MemoryBudget.Reservation reservation = collected.remove(stream);
        if (reservation != null) {
            reservation.close();
        }
    }

    /** Lets the waiting streams start again, because the end of a read does not wake them. */
    void retryBlocked() {
        if (blocked == null) {
            return;
        }
        long elapsedNanos = resources.scheduler().nanoTime() - blockedAtNanos;
        if (isWaiting(blocked)) {
            if (elapsedNanos >= RETRY_NANOS) {
                wakeAll();
            }
        } else if (elapsedNanos >= UNUSED_RESERVATION_NANOS) {
            release(blocked);
        }
    }

    private void unblock(EtcdWatchStream stream) {
        if (stream.equals(blocked)) {
            blocked = null;
        }
    }

    private boolean isOldestCollector(EtcdWatchStream stream) {
        return stream.equals(Iterables.find(sizes.keySet(), each -> !isSending(each)));
    }

    /** A waiting stream is scheduled when another one has finished. */
    boolean isWaiting(EtcdWatchStream stream) {
        return waiting.contains(stream);
    }

    void onSending(EtcdWatchStream stream) {
        releaseHeap(stream);
        long timeouts = 1 + sizeOf(stream) / BYTES_PER_STALL_TIMEOUT;
        sendDeadlineNanos.put(
                stream,
                resources.scheduler().nanoTime()
                        + timeouts * resources.limits().stallTimeout().toNanos());
        if (sendDeadlineNanos.size() == sizes.size()) {
            wakeAll();
        }
    }

    boolean isSending(EtcdWatchStream stream) {
        return sendDeadlineNanos.containsKey(stream);
    }

    /** Resets the streams that read too slowly, while their responses block all others. */
    void resetStalled() {
        if (totalBytes <= maxBytes) {
            return;
        }
        long unsentBytes = sendDeadlineNanos.keySet().stream().mapToLong(this::sizeOf).sum();
        for (var sending : new LinkedHashMap<>(sendDeadlineNanos).entrySet()) {
            if (unsentBytes > maxBytes
                    && resources.scheduler().nanoTime() - sending.getValue() >= 0) {
                unsentBytes -= sizeOf(sending.getKey());
                resources.metrics().resets().increment();
                sending.getKey().reset();
            }
        }
    }

    private long sizeOf(EtcdWatchStream stream) {
        return sizes.getOrDefault(stream, 0L);
    }

    void release(EtcdWatchStream stream) {
        waiting.remove(stream);
        sendDeadlineNanos.remove(stream);
        if (sizes.containsKey(stream)) {
            forget(stream);
            wakeAll();
        }
    }

    private void forget(EtcdWatchStream stream) {
        add(-sizeOf(stream));
        sizes.remove(stream);
        releaseHeap(stream);
        unblock(stream);
    }

    private void wakeAll() {
        waiting.forEach(schedule);
        waiting.clear();
    }

    private void add(long bytes) {
        totalBytes += bytes;
        PROCESS_BYTES.addAndGet(bytes);
    }
}

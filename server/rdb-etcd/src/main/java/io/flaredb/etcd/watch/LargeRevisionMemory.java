package io.flaredb.etcd.watch;

import com.google.common.collect.Iterables;
import io.flaredb.etcd.mvcc.EtcdMemory;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.server.watch.WatchResources;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.SequencedSet;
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
 */
final class LargeRevisionMemory {
    /** A client gets another stall timeout for each part of this size. */
    private static final long BYTES_PER_STALL_TIMEOUT = 4 << 20;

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
    private final MemoryBudget.Reservation total = EtcdMemory.LARGE_REQUESTS.newReservation("");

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
        return sizeBytes + PROCESS_BYTES.get() - total.sizeBytes() > maxBytes
                || (oversized != null
                        && oversized.revision() == revision
                        && watcher.includes(oversized.watcher()));
    }

    /** Sets the size of a stream's revision. If that fails, the stream must discard it and wait. */
    boolean tryGrow(EtcdWatchStream stream, long sizeBytes) {
        add(sizeBytes - Objects.requireNonNullElse(sizes.put(stream, sizeBytes), 0L));
        if (total.sizeBytes() <= maxBytes
                || (isOldestCollector(stream) && total.sizeBytes() - sizeBytes <= maxBytes)) {
            return true;
        }
        sizes.remove(stream);
        add(-sizeBytes);
        waiting.add(stream);
        return false;
    }

    private boolean isOldestCollector(EtcdWatchStream stream) {
        return stream.equals(Iterables.find(sizes.keySet(), each -> !isSending(each)));
    }

    /** A waiting stream is scheduled when another one has finished. */
    boolean isWaiting(EtcdWatchStream stream) {
        return waiting.contains(stream);
    }

    void onSending(EtcdWatchStream stream) {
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
        if (total.sizeBytes() <= maxBytes) {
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
        Long sizeBytes = sizes.remove(stream);
        if (sizeBytes != null) {
            add(-sizeBytes);
            wakeAll();
        }
    }

    private void wakeAll() {
        waiting.forEach(schedule);
        waiting.clear();
    }

    private void add(long bytes) {
        total.add(bytes);
        PROCESS_BYTES.addAndGet(bytes);
    }
}

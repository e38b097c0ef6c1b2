package io.flaredb.server.expiry;

import com.google.common.collect.ConcurrentHashMultiset;
import com.google.common.collect.Multiset;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionPeer;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tracks one kind of deadline in one region during one {@link LeaderTenure}, and proposes the
 * expiry of those that have passed. The scheduler's thread calls all methods.
 */
final class DeadlineTracker implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(DeadlineTracker.class);

    /** Enough to overlap replication with apply, and few enough not to delay client writes. */
    private static final int MAX_IN_FLIGHT = 2;

    /**
     * Up to this total, entries that wait for reservations do not count as in flight, so they delay
     * no other key. Without a limit, each scan would queue the waiting keys again.
     */
    private static final int MAX_WAITING_BYTES = 1 << 20;

    /**
     * Client writes wait while an entry is applied, which takes a few milliseconds at this size.
     */
    private static final int MAX_ENTRY_KEYS = 2_048;

    private static final int MAX_ENTRY_KEY_BYTES = 128 * 1024;
    private static final long RETRY_DELAY_NANOS = TimeUnit.MILLISECONDS.toNanos(500);
    private static final int SCAN_PAGE_ENTRIES = 8_192;

    private final TaskScheduler scheduler;
    private final LeaderTenure tenure;
    private final RegionPeer region;
    private final DeadlineSource source;
    private final ExpiryMetrics metrics;
    private final Runnable wakeUp;
    private final DeadlineQueue queue;
    private final Runnable unsubscribe;
    private final AtomicInteger inFlight = new AtomicInteger();
    private final AtomicInteger waitingBytes = new AtomicInteger();

    /** The earliest deadline of each entry in flight. */
    private final Multiset<Long> proposedFromMillis = ConcurrentHashMultiset.create();

    private volatile long nextScanNanos;
    private volatile boolean scanning;
    private volatile boolean closed;

    /**
     * @param wakeUp makes the scheduler call {@link #expireDue} again without delay
     */
    DeadlineTracker(
            TaskScheduler scheduler,
            LeaderTenure tenure,
            DeadlineSource source,
            ExpiryMetrics metrics,
            Runnable wakeUp) {
        this.scheduler = scheduler;
        this.nextScanNanos = scheduler.nanoTime();
        this.tenure = tenure;
        this.region = tenure.peer();
        this.source = source;
        this.metrics = metrics;
        this.wakeUp = wakeUp;
        this.queue = new DeadlineQueue(DeadlineQueue.MIN_BUDGET_BYTES);
        // Before the first scan, so that every write is either scanned or observed.
        this.unsubscribe = source.subscribe(region, queue);
    }

    DeadlineQueue queue() {
        return queue;
    }

    /** Returns whether no stored deadline is before a time. */
    boolean hasNoneBefore(long millis) {
        return !scanning
                && proposedFromMillis.stream().allMatch(first -> first >= millis)
                && queue.nearestMillis() >= millis;
    }

    /** Starts to refill the queue if the deadlines that it omits are near. */
    void scanIfNeeded(long nowMillis, Executor scanner, Consumer<Throwable> onFailure) {
        if (!scanning
                && scheduler.nanoTime() - nextScanNanos >= 0
                && queue.tryBeginScan(nowMillis)) {
            scanning = true;
            scanner.execute(() -> {
                try {
                    scan();
                    scanning = false;
                    wakeUp.run();
                } catch (RuntimeException | Error e) {
                    startOver();
                    scanning = false;
                    if (!closed) {
                        onFailure.accept(e);
                    }
                }
            });
        }
    }

    private void scan() {
        KeyRange rest = tenure.range();
        while (!closed) {
            Bytes next = source.scan(rest, SCAN_PAGE_ENTRIES, queue::offer);
            if (next == null) {
                metrics.scans.increment();
                return;
            }
            rest = new KeyRange(next, rest.endExclusive());
        }
    }

    /** Proposes the expiry of the deadlines before {@code nowMillis}. Never blocks. */
    void expireDue(long nowMillis) {
        while (inFlight.get() < MAX_IN_FLIGHT && queue.firstMillis() < nowMillis) {
            long firstMillis = queue.firstMillis();
            List<Bytes> due =
                    queue.pollDue(
                            nowMillis,
                            Math.min(MAX_ENTRY_KEYS, source.maxKeys()),
                            MAX_ENTRY_KEY_BYTES);
            due.stream()
                    .collect(Collectors.groupingBy(key -> source.isReserved(tenure, key)))
                    .forEach((isReserved, keys) ->
                            propose(keys, isReserved, firstMillis, nowMillis));
        }
    }

    private void propose(List<Bytes> due, boolean isReserved, long firstMillis, long nowMillis) {
        RaftCommand command = source.expire(region, due);
        if (!region.space().hasSpaceFor(command)) {
            startOver();
            return;
        }
        int bytes = isReserved ? due.stream().mapToInt(DeadlineQueue::sizeOf).sum() : 0;
        int slots = isReserved && waitingBytes.addAndGet(bytes) <= MAX_WAITING_BYTES ? 0 : 1;
        inFlight.addAndGet(slots);
        proposedFromMillis.add(firstMillis);
        (isReserved ? source.proposeReserved(tenure, due, command) : tenure.propose(command))
                .whenComplete((applied, failure) -> {
                    inFlight.addAndGet(-slots);
                    proposedFromMillis.remove(firstMillis);
                    waitingBytes.addAndGet(-bytes);
                    if (failure != null) {
                        log.debug(
                                "expiry in region {} failed and will be retried: {}",
                                region.id(),
                                failure.toString());
                        startOver();
                        return;
                    }
                    if (isBlocked(applied)) {
                        startOver();
                        return;
                    }
                    metrics.processed.increment(due.size());
                    if (queue.firstMillis() < nowMillis) {
                        wakeUp.run();
                    }
                });
    }

    /** Returns whether the region has postponed an expiry, for example during a restore. */
    private static boolean isBlocked(ApplyResult result) {
        return result instanceof ApplyResult.Blocked
                || (result instanceof ApplyResult.Batch(var parts)
                        && parts.stream().anyMatch(DeadlineTracker::isBlocked));
    }

    /** Discards the queue, which may now lack deadlines. A scan refills it after a delay. */
    private void startOver() {
        nextScanNanos = scheduler.nanoTime() + RETRY_DELAY_NANOS;
        queue.invalidate();
    }

    @Override
    public void close() {
        closed = true;
        unsubscribe.run();
    }
}

package io.flaredb.server.lease;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommand.ExpireAttached.Attachment;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.raft.RaftFailure;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.server.lease.AttachmentIndex.LeaseKeys;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cas.ExpiryEntry;
import io.flaredb.storage.cas.ExpiryUpdate;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.engine.StorageEngine;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Deletes the keys of ended leases from one region, during one {@link LeaderTenure}. Thread-safe.
 *
 * <p>The cleaner checks each lease when its reported remaining time is over, and at least every 10
 * seconds. A virtual thread loads the index and proposes the deletions. It runs only while the
 * region has attached keys, and never waits for another region.
 */
final class AttachmentCleaner {
    private static final Logger log = LoggerFactory.getLogger(AttachmentCleaner.class);
    private static final LogRateLimiter FAILURE_LOG = new LogRateLimiter();

    /** The checks that become due within this time share a request. */
    private static final long TICK_MILLIS = 100;

    /** The delay of the first check of a lease, and of the next attempt after a failure. */
    private static final long SHORT_DELAY_MILLIS = 500;

    private static final long MAX_CHECK_INTERVAL_MILLIS = 10_000;

    // The limits of one page of the expiry index, and of one log entry.
    private static final int PAGE_KEYS = 4_096;
    private static final int PAGE_BYTES = 256 * 1024;

    private final TaskScheduler scheduler;
    private final StorageEngine engine;
    private final RegionPeer region;
    private final LeaderTenure tenure;
    private final LeaseLookup lookup;
    private final Consumer<Throwable> onCorruption;
    private final long startNanos;
    private final CompletableFuture<Void> loaded = new CompletableFuture<>();

    private final AttachmentIndex index; // guarded by this

    /** The ended leases whose keys the current round deletes. Guarded by this. */
    private final Map<Bytes, CompletableFuture<Void>> deleting = new HashMap<>();

    /** The ended leases that the next round deletes. Guarded by this. */
    private final Map<Bytes, CompletableFuture<Void>> queued = new HashMap<>();

    private @Nullable Thread waiter; // guarded by this
    private boolean running; // guarded by this
    private boolean closed; // guarded by this

    AttachmentCleaner(
            TaskScheduler scheduler,
            StorageEngine engine,
            LeaderTenure tenure,
            LeaseLookup lookup,
            Semaphore budgetBytes,
            Consumer<Throwable> onCorruption) {
        this.onCorruption = onCorruption;
        this.scheduler = scheduler;
        this.startNanos = scheduler.nanoTime();
        this.engine = engine;
        this.region = tenure.peer();
        this.tenure = tenure;
        this.lookup = lookup;
        this.index = new AttachmentIndex(budgetBytes);
    }

    /** Starts loading the index. The cleaner must already be receiving the region's updates. */
    synchronized void start() {
        if (!running && !closed) {
            scheduler.virtualThreads("lease-cleanup").execute(this::run);
            running = true;
        }
    }

    LeaderTenure tenure() {
        return tenure;
    }

    /** Follows the committed changes of the region's expiry index. */
    synchronized void update(List<ExpiryUpdate> updates) {
        if (closed) {
            return;
        }
        for (ExpiryUpdate update : updates) {
            switch (update) {
                case ExpiryUpdate.RangeDeleted(KeyRange range) -> index.remove(range);
                case ExpiryUpdate.KeyChanged changed -> {
                    index.remove(changed.key());
                    if (changed.after() instanceof KeyExpiry.Attached(Bytes leaseId)) {
                        index.add(changed.key(), leaseId, nowMillis() + SHORT_DELAY_MILLIS);
                        start();
                    }
                }
            }
        }
    }

    /**
     * Deletes the keys of a lease that is known to have ended.
     *
     * @return completes when the keys that the index has are deleted
     */
    @CanIgnoreReturnValue
    synchronized CompletableFuture<Void> onEnded(Bytes leaseId) {
        if (closed) {
            return CompletableFuture.failedFuture(tenure.endedError());
        }
        if (!index.contains(leaseId)) {
            return deletionInFlight(leaseId);
        }
        LockSupport.unpark(waiter);
        return queued.computeIfAbsent(leaseId, unused -> new CompletableFuture<>());
    }

    /** Deletes the applied keys of a lease if it has ended. Completes when they are deleted. */
    CompletableFuture<Void> release(Bytes leaseId) {
        return loaded.thenCompose(unused -> {
            synchronized (this) {
                if (!closed && !index.contains(leaseId)) {
                    return deletionInFlight(leaseId);
                }
            }
            return lookup.findEnded(List.of(leaseId))
                    .thenCompose(ended ->
                            ended.isEmpty()
                                    ? CompletableFuture.completedFuture(null)
                                    : onEnded(leaseId));
        });
    }

    /**
     * Returns the first keys of a lease within a range, or null if they must be read from storage.
     */
    synchronized @Nullable List<Bytes> keys(Bytes leaseId, KeyRange range, int limit) {
        return closed || !loaded.isDone() ? null : index.keys(leaseId, range, limit);
    }

    /** Returns the number of attached keys in memory. */
    synchronized int keyCount() {
        return index.keyCount();
    }

    /** Releases the index and fails the waiting calls. Does not wait for the thread. Idempotent. */
    void close() {
        List<CompletableFuture<Void>> waiting;
        synchronized (this) {
            closed = true;
            index.clear();
            waiting = List.copyOf(queued.values());
            queued.clear();
            LockSupport.unpark(waiter);
        }
        loaded.completeExceptionally(tenure.endedError());
        waiting.forEach(each -> each.completeExceptionally(tenure.endedError()));
    }

    private CompletableFuture<Void> deletionInFlight(Bytes leaseId) {
        return deleting.getOrDefault(leaseId, CompletableFuture.completedFuture(null));
    }

    private void run() {
        while (hasWork()) {
            try {
                if (!loaded.isDone()) {
                    load();
                }
                checkDueLeases();
                deleteQueuedLeases();
                awaitNextTick();
            } catch (RuntimeException | Error e) {
                report(e);
                LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(SHORT_DELAY_MILLIS));
            }
        }
    }

    private synchronized boolean hasWork() {
        running = !closed && !(loaded.isDone() && index.isEmpty() && queued.isEmpty());
        return running;
    }

    /** Parks outside the monitor. On Java 21, {@code wait} would hold one carrier per region. */
    private void awaitNextTick() {
        long endMillis = nowMillis() + TICK_MILLIS;
        while (isIdle() && nowMillis() < endMillis) {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(endMillis - nowMillis()));
        }
    }

    private synchronized boolean isIdle() {
        waiter = Thread.currentThread();
        return !closed && queued.isEmpty() && !index.isEmpty();
    }

    private void load() {
        scanAttachments(page -> {
            synchronized (this) {
                if (!closed) {
                    page.forEach(each -> index.add(each.key(), each.leaseId(), 0));
                }
            }
        });
        loaded.complete(null);
    }

    /** Starts the checks without waiting for them. A lease is checked again if its check fails. */
    private void checkDueLeases() {
        while (true) {
            List<Bytes> due;
            synchronized (this) {
                due =
                        index.pollDue(
                                nowMillis(),
                                nowMillis() + LeaseLookup.TIMEOUT.toMillis(),
                                LeaseLookup.MAX_LEASES);
            }
            if (due.isEmpty()) {
                return;
            }
            lookup.read(due, this::onStatus)
                    .whenComplete((unused, failure) -> {
                        if (failure != null) {
                            log.debug("region {} could not check its leases", region.id(), failure);
                        }
                    });
        }
    }

    private synchronized void onStatus(Bytes leaseId, LeaseStatus status) {
        if (LeaseLookup.hasEnded(status)) {
            onEnded(leaseId);
        } else {
            index.reschedule(
                    leaseId,
                    nowMillis()
                            + Math.clamp(
                                    status.getRemainingMs(),
                                    TICK_MILLIS,
                                    MAX_CHECK_INTERVAL_MILLIS));
        }
    }

    /**
     * Takes the keys out of the index before it deletes them. A key that a delayed write attaches
     * afterwards then enters the index again.
     */
    private void deleteQueuedLeases() {
        Queue<Bytes> remaining;
        synchronized (this) {
            remaining = new ArrayDeque<>(queued.keySet());
            deleting.putAll(queued);
            queued.clear();
        }
        List<LeaseKeys> batch = List.of();
        Set<Bytes> incomplete = new HashSet<>();
        try {
            while (!remaining.isEmpty()) {
                batch = takeBatch(remaining);
                List<Attachment> known = new ArrayList<>();
                for (LeaseKeys lease : batch) {
                    lease.keys().forEach(key -> known.add(new Attachment(key, lease.leaseId())));
                    if (!lease.complete()) {
                        incomplete.add(lease.leaseId());
                    }
                }
                propose(known);
            }
            batch = List.of();
            deleteByScan(incomplete);
        } catch (RuntimeException | Error e) {
            restore(batch, incomplete);
            finishRound(e);
            throw e;
        }
        finishRound(null);
    }

    /**
     * Takes the next keys of the remaining leases, and removes the leases that are exhausted. The
     * batch is bounded because the apply thread needs the same monitor.
     */
    private synchronized List<LeaseKeys> takeBatch(Queue<Bytes> remaining) {
        if (closed) {
            throw tenure.endedError(); // the index no longer has the remaining keys
        }
        List<LeaseKeys> batch = new ArrayList<>();
        int capacity = PAGE_KEYS;
        while (capacity > 0 && !remaining.isEmpty()) {
            LeaseKeys taken = index.take(remaining.element(), capacity);
            if (taken != null) {
                batch.add(taken);
            }
            capacity -= taken == null ? 1 : Math.max(1, taken.keys().size());
            if (!index.contains(remaining.element())) {
                remaining.remove();
            }
        }
        return batch;
    }

    /** Returns the undeleted keys of a failed round to the index, and makes its leases due. */
    private synchronized void restore(List<LeaseKeys> batch, Set<Bytes> incomplete) {
        if (closed) {
            return;
        }
        long now = nowMillis();
        batch.forEach(each -> index.restore(each, now));
        incomplete.forEach(id -> index.restore(new LeaseKeys(id, List.of(), false), now));
        deleting.keySet().forEach(id -> index.reschedule(id, now));
    }

    private void finishRound(@Nullable Throwable failure) {
        List<CompletableFuture<Void>> waiting;
        synchronized (this) {
            waiting = List.copyOf(deleting.values());
            deleting.clear();
        }
        for (CompletableFuture<Void> each : waiting) {
            if (failure == null) {
                each.complete(null);
            } else {
                each.completeExceptionally(failure);
            }
        }
    }

    private void deleteByScan(Set<Bytes> incomplete) {
        if (!incomplete.isEmpty()) {
            scanAttachments(page ->
                    propose(
                            page.stream()
                                    .filter(each -> incomplete.contains(each.leaseId()))
                                    .toList()));
        }
    }

    /** Proposes one bounded entry at a time, and waits until it is applied. */
    private void propose(List<Attachment> attachments) {
        int next;
        for (int first = 0; first < attachments.size(); first = next) {
            int bytes = 0;
            for (next = first;
                    next < attachments.size() && next - first < PAGE_KEYS && bytes < PAGE_BYTES;
                    next++) {
                bytes += attachments.get(next).key().size();
            }
            RaftCommand command = new RaftCommand.ExpireAttached(attachments.subList(first, next));
            if (!region.space().hasSpaceFor(command)) {
                throw RegionErrors.storeNotWritable(
                        "disk full, and the space reserved for deletes is exhausted");
            }
            tenure.propose(command).join();
        }
    }

    private void scanAttachments(Consumer<List<Attachment>> eachPage) {
        Bytes start = tenure.range().startInclusive();
        while (start != null) {
            ScanPage<ExpiryEntry> page =
                    engine.scanExpiries(
                            new KeyRange(start, tenure.range().endExclusive()),
                            PAGE_KEYS,
                            PAGE_BYTES);
            // Only a follower installs a snapshot, so a page that was read in this term is
            // complete.
            tenure.checkIsCurrent();
            List<Attachment> attachments = new ArrayList<>();
            for (ExpiryEntry entry : page.entries()) {
                if (entry.expiry() instanceof KeyExpiry.Attached(Bytes leaseId)) {
                    attachments.add(new Attachment(entry.key(), leaseId));
                }
            }
            eachPage.accept(attachments);
            start = page.resumeKey();
        }
    }

    private void report(Throwable failure) {
        Throwable cause = Futures.unwrap(failure);
        if (cause instanceof DataCorruptionException) {
            onCorruption.accept(cause);
        } else if (cause instanceof RegionException || cause instanceof RaftFailure || isClosed()) {
            log.debug("lease cleanup of region {} was interrupted", region.id(), cause);
        } else if (FAILURE_LOG.isDue()) {
            log.warn("lease cleanup of region {} failed and will be retried", region.id(), cause);
        }
    }

    private synchronized boolean isClosed() {
        return closed;
    }

    /** Only paces the checks, so it need not be the region's clock. */
    private long nowMillis() {
        return TimeUnit.NANOSECONDS.toMillis(scheduler.nanoTime() - startNanos);
    }
}

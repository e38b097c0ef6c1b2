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
import io.flaredb.server.control.ControlLoop;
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
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Deletes the keys of ended leases from one region, during one {@link LeaderTenure}. Thread-safe.
 *
 * <p>The cleaner checks each lease when its reported remaining time is over, and at least every 10
 * seconds. It works in rounds, one at a time, which load the index and propose the deletions on
 * virtual threads. Rounds run only while the region has attached keys, and never wait for another
 * region.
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

    private final ControlLoop loop;
    private final Executor workers;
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

    private @Nullable Future<?> nextRound; // guarded by this; null unless one is scheduled
    private boolean running; // guarded by this
    private boolean closed; // guarded by this

    AttachmentCleaner(
            ControlLoop loop,
            StorageEngine engine,
            LeaderTenure tenure,
            LeaseLookup lookup,
            Semaphore budgetBytes,
            Consumer<Throwable> onCorruption) {
        this.onCorruption = onCorruption;
        this.loop = loop;
        this.workers = loop.scheduler().virtualThreads("lease-cleanup");
        this.startNanos = loop.scheduler().nanoTime();
        this.engine = engine;
        this.region = tenure.peer();
        this.tenure = tenure;
        this.lookup = lookup;
        this.index = new AttachmentIndex(budgetBytes);
    }

    /** Starts a round. The cleaner must already be receiving the region's updates. */
    synchronized void start() {
        if (!running && !closed) {
            workers.execute(this::runRound);
            running = true;
            if (nextRound != null) {
                nextRound.cancel(false);
                nextRound = null;
            }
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
                        if (nextRound == null) {
                            start();
                        }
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
        start();
        return queued.computeIfAbsent(leaseId, _ -> new CompletableFuture<>());
    }

    /** Deletes the applied keys of a lease if it has ended. Completes when they are deleted. */
    CompletableFuture<Void> release(Bytes leaseId) {
        return Futures.after(
                loaded,
                () -> {
                    synchronized (this) {
                        if (!closed && !index.contains(leaseId)) {
                            return deletionInFlight(leaseId);
                        }
                    }
                    return lookup.findEnded(List.of(leaseId), /* isScreened= */ false)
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

    /** Releases the index and fails the waiting calls. Does not wait for a round. Idempotent. */
    void close() {
        List<CompletableFuture<Void>> waiting;
        synchronized (this) {
            closed = true;
            index.clear();
            waiting = List.copyOf(queued.values());
            queued.clear();
        }
        loaded.completeExceptionally(tenure.endedError());
        waiting.forEach(each -> each.completeExceptionally(tenure.endedError()));
    }

    private CompletableFuture<Void> deletionInFlight(Bytes leaseId) {
        return deleting.getOrDefault(leaseId, CompletableFuture.completedFuture(null));
    }

    private void runRound() {
        var checked =
                Futures.started(() -> loaded.isDone() ? loaded : load())
                        .thenRun(this::checkDueLeases);
        var deleted = Futures.after(checked, this::deleteQueuedLeases);
        Futures.whenEnded(
                deleted,
                failure -> {
                    scheduleNextRound(failure != null);
                    if (failure != null) {
                        report(failure);
                    }
                });
    }

    private synchronized void scheduleNextRound(boolean hasFailed) {
        running = false;
        if (!hasFailed && !queued.isEmpty()) {
            start();
        } else if (!closed && (hasFailed || !index.isEmpty())) {
            long delayMillis = hasFailed ? SHORT_DELAY_MILLIS : TICK_MILLIS;
            nextRound = loop.schedule(Duration.ofMillis(delayMillis), this::start);
        }
    }

    private CompletableFuture<Void> load() {
        return scanAttachments(tenure.range().startInclusive(), this::addToIndex)
                .thenRun(() -> loaded.complete(null));
    }

    private synchronized CompletableFuture<?> addToIndex(List<Attachment> page) {
        if (!closed) {
            page.forEach(each -> index.add(each.key(), each.leaseId(), 0));
        }
        return CompletableFuture.completedFuture(null);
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
            Futures.whenEnded(
                    lookup.read(due, this::onStatus),
                    failure -> {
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
    private CompletableFuture<Void> deleteQueuedLeases() {
        Queue<Bytes> remaining;
        synchronized (this) {
            remaining = new ArrayDeque<>(queued.keySet());
            deleting.putAll(queued);
            queued.clear();
        }
        Set<Bytes> incomplete = new HashSet<>();
        var indexed = Futures.started(() -> deleteBatches(remaining, incomplete));
        var all = Futures.after(indexed, () -> deleteByScan(incomplete));
        return Futures.whenEnded(
                all,
                failure -> {
                    if (failure != null) {
                        retryRound(incomplete);
                    }
                    finishRound(failure);
                });
    }

    /** Deletes the keys that the index has, and collects the leases that may have others. */
    private CompletableFuture<Void> deleteBatches(Queue<Bytes> remaining, Set<Bytes> incomplete) {
        if (remaining.isEmpty()) {
            return CompletableFuture.completedFuture(null);
        }
        List<LeaseKeys> batch = takeBatch(remaining);
        List<Attachment> known = new ArrayList<>();
        for (LeaseKeys lease : batch) {
            lease.keys().forEach(key -> known.add(new Attachment(key, lease.leaseId())));
            if (!lease.complete()) {
                incomplete.add(lease.leaseId());
            }
        }
        return Futures.started(() -> propose(known))
                .whenComplete((_, failure) -> {
                    if (failure != null) {
                        restore(batch);
                    }
                })
                .thenComposeAsync(_ -> deleteBatches(remaining, incomplete), workers);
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

    /** Returns the keys of a failed batch to the index. */
    private synchronized void restore(List<LeaseKeys> batch) {
        if (!closed) {
            batch.forEach(each -> index.restore(each, nowMillis()));
        }
    }

    /** Makes the leases of a failed round due later, because each check starts another round. */
    private synchronized void retryRound(Set<Bytes> incomplete) {
        if (closed) {
            return;
        }
        long due = nowMillis() + SHORT_DELAY_MILLIS;
        incomplete.forEach(id -> index.restore(new LeaseKeys(id, List.of(), false), due));
        deleting.keySet().forEach(id -> index.reschedule(id, due));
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

    private CompletableFuture<Void> deleteByScan(Set<Bytes> incomplete) {
        return scanAttachments(
                incomplete.isEmpty() ? null : tenure.range().startInclusive(),
                page ->
                        propose(
                                page.stream()
                                        .filter(each -> incomplete.contains(each.leaseId()))
                                        .toList()));
    }

    /** Proposes one bounded entry at a time. Completes when all are applied. */
    private CompletableFuture<Void> propose(List<Attachment> attachments) {
        if (attachments.isEmpty()) {
            return CompletableFuture.completedFuture(null);
        }
        int count = 0;
        int bytes = 0;
        while (count < Math.min(attachments.size(), PAGE_KEYS) && bytes < PAGE_BYTES) {
            bytes += attachments.get(count++).key().size();
        }
        RaftCommand command = new RaftCommand.ExpireAttached(attachments.subList(0, count));
        if (!region.space().hasSpaceFor(command)) {
            throw RegionErrors.storeNotWritable(
                    "disk full, and the space reserved for deletes is exhausted");
        }
        List<Attachment> rest = attachments.subList(count, attachments.size());
        return Futures.after(
                Futures.completeOn(workers, tenure.propose(command)), () -> propose(rest));
    }

    /** Reads the pages from a key to the end of the region, each after the previous one is done. */
    private CompletableFuture<Void> scanAttachments(
            @Nullable Bytes start, Function<List<Attachment>, CompletableFuture<?>> eachPage) {
        if (start == null) {
            return CompletableFuture.completedFuture(null);
        }
        ScanPage<ExpiryEntry> page =
                engine.scanExpiries(
                        new KeyRange(start, tenure.range().endExclusive()), PAGE_KEYS, PAGE_BYTES);
        // Only a follower installs a snapshot, so a page that was read in this term is complete.
        tenure.checkIsCurrent();
        List<Attachment> attachments = new ArrayList<>();
        for (ExpiryEntry entry : page.entries()) {
            if (entry.expiry() instanceof KeyExpiry.Attached(Bytes leaseId)) {
                attachments.add(new Attachment(entry.key(), leaseId));
            }
        }
        return eachPage.apply(attachments)
                .thenComposeAsync(_ -> scanAttachments(page.resumeKey(), eachPage), workers);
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
        return TimeUnit.NANOSECONDS.toMillis(loop.scheduler().nanoTime() - startNanos);
    }
}

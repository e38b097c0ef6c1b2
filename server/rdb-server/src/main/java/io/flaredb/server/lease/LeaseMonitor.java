package io.flaredb.server.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.HeapBudget;
import io.flaredb.bytes.internal.RejectionReason;
import io.flaredb.kv.apply.ExpiryObserver;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.lease.LeaseUpdate;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cas.ExpiryEntry;
import io.flaredb.storage.cas.ExpiryUpdate;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.engine.StorageEngine;
import io.micrometer.core.instrument.Counter;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Checks the leases to which writes attach keys, and deletes the keys of ended leases from the
 * regions that this store leads. Only {@link #keys} blocks. Thread-safe.
 */
public final class LeaseMonitor implements AutoCloseable {

    private static final Duration MAX_RELEASE_WAIT = Duration.ofSeconds(1);

    // The limits of one page of keys.
    private static final int PAGE_KEYS = 1_000;
    private static final int PAGE_BYTES = 1 << 20;

    /** The number of index pages that one call of {@link #keys} may read. */
    private static final int MAX_INDEX_PAGES = 10;

    /** A write that attaches keys to leases of other regions. Compared by identity. */
    private record AttachingWrite(Set<Bytes> leaseIds, CompletableFuture<Void> finished) {}

    private final ControlLoop loop;
    private final StorageEngine engine;
    private final LeaseLookup lookup;
    private final Consumer<Throwable> onCorruption;
    private final Semaphore indexBudgetBytes;
    private final MemoryBudget waitingBudget = new MemoryBudget(HeapBudget.LEASE_WAITS);
    private final MetricGroup metrics;
    private final Map<LeaseUpdate.Kind, Counter> events = new EnumMap<>(LeaseUpdate.Kind.class);

    /** The writes between their check and their result. Bounded by the waiting budget. */
    private final Set<AttachingWrite> attaching = ConcurrentHashMap.newKeySet();

    /** The regions that this store leads. Written under the lock of this object. */
    private final Map<RegionPeer, AttachmentCleaner> cleaners = new ConcurrentHashMap<>();

    private final Set<RegionPeer> observed =
            Collections.newSetFromMap(new WeakHashMap<>()); // guarded by this
    private boolean closed; // guarded by this

    /**
     * Creates a monitor without starting a thread.
     *
     * @param onCorruption called if the expiry index is corrupt
     * @param maxIndexBytes the memory for the attached keys of all regions
     */
    public LeaseMonitor(
            ControlLoop loop,
            StorageEngine engine,
            LeaseLookup lookup,
            MetricGroup metrics,
            Consumer<Throwable> onCorruption,
            int maxIndexBytes) {
        this.loop = loop;
        this.engine = engine;
        this.lookup = lookup;
        this.metrics = metrics;
        this.onCorruption = onCorruption;
        this.indexBudgetBytes = new Semaphore(maxIndexBytes);
        for (LeaseUpdate.Kind kind : LeaseUpdate.Kind.values()) {
            events.put(
                    kind,
                    metrics.counter(
                            "flaredb.lease.events",
                            "Changes of leases that the store applied as the leader",
                            "event",
                            kind.name().toLowerCase(Locale.ROOT)));
        }
        metrics.gauge(
                "flaredb.leases",
                "Live leases in the regions that the store leads",
                () ->
                        cleaners.keySet().stream()
                                .mapToInt(region -> region.stateMachine().leaseCounts().total())
                                .sum());
        metrics.gauge(
                "flaredb.lease.keys",
                "Attached keys that the store tracks in memory as the leader",
                () -> cleaners.values().stream().mapToInt(AttachmentCleaner::keyCount).sum());
    }

    /** Follows a replica. Call it when the replica has started and whenever its tenure changes. */
    public void onRegionChanged(RegionPeer region) {
        currentCleaner(region);
    }

    /**
     * Checks the leases that a write names, and then proposes the write. A {@link #release} of
     * these leases waits for the write, so a revocation cannot miss its key. A release on another
     * leader does not wait, so the write must be proposed in the tenure in which it was checked.
     *
     * @param leaseIds the leases of other regions; the state machine checks those of its own
     * @param isScreened whether the check must not reveal the regions of the IDs
     * @param propose receives null to propose {@code command}, or the command that replaces it
     *     because a lease has ended
     * @return fails with ServerIsBusy if a lease cannot be read
     * @throws RegionException ServerIsBusy, if too many requests are waiting
     */
    public <R> CompletableFuture<R> attach(
            Command command,
            String user,
            Set<Bytes> leaseIds,
            boolean isScreened,
            Function<@Nullable Command, CompletableFuture<R>> propose) {
        var reserved = reserve(user, RaftCommandCodec.sizeOf(new RaftCommand.Write(command)));
        AttachingWrite write = new AttachingWrite(leaseIds, new CompletableFuture<>());
        // Register first: a release that misses this write began before the check, which then sees
        // the end.
        attaching.add(write);
        return Futures.started(() -> lookup.findEnded(leaseIds, isScreened))
                .exceptionally(failure -> {
                    throw unavailable("cannot check the lease", failure);
                })
                .thenCompose(ended ->
                        propose.apply(
                                ended.isEmpty()
                                        ? null
                                        : new Command.RejectEndedLease(Collections.min(ended))))
                .whenComplete((_, _) -> {
                    attaching.remove(write);
                    reserved.close();
                    write.finished.complete(null);
                });
    }

    /**
     * Deletes the keys of a lease from a region, if the lease has ended. The result holds only if
     * the tenure is still current afterwards.
     *
     * @return false if the deletion is still running after one second. Fails with ServerIsBusy.
     * @throws RegionException ServerIsBusy, if too many requests are waiting
     */
    public CompletableFuture<Boolean> release(
            LeaderTenure tenure, Bytes leaseId, String user, Consistency consistency) {
        RegionPeer region = tenure.peer();
        var reserved = reserve(user, 0);
        var writes = attaching.stream().filter(write -> write.leaseIds.contains(leaseId)).toList();
        var attached = Futures.forEach(writes, AttachingWrite::finished);
        // A deposed leader would miss keys.
        var confirmed = Futures.after(attached, () -> region.readIndex(consistency));
        CompletableFuture<Boolean> released =
                confirmed
                        .thenCompose(_ -> {
                            AttachmentCleaner cleaner = currentCleaner(region);
                            if (cleaner == null || cleaner.tenure() != tenure) {
                                throw tenure.endedError();
                            }
                            TransactionTable transactions = tenure.transactions();
                            transactions.checkNotAttaching(leaseId);
                            return cleaner.release(leaseId)
                                    .thenRun(() -> transactions.checkNoDeferredExpiry(leaseId));
                        })
                        .handle((_, failure) -> {
                            reserved.close();
                            if (failure != null) {
                                throw unavailable("cannot release the lease", failure);
                            }
                            return true;
                        })
                        .copy(); // the timeout must not skip the release of memory
        Future<?> timeout = loop.schedule(MAX_RELEASE_WAIT, () -> released.complete(false));
        return Futures.always(released, () -> timeout.cancel(false));
    }

    /**
     * Reads one page of the keys that are attached to a lease. May read from disk. The work is
     * bounded, so a page with a resume key may be short or empty.
     *
     * @param ranges disjoint, non-empty ranges in key order, within one region of this store. The
     *     resume key lies within them, so it reveals no other key.
     */
    public ScanPage<Bytes> keys(Bytes leaseId, List<KeyRange> ranges) {
        List<Bytes> found = new ArrayList<>();
        int pages = 0;
        for (KeyRange range : ranges) {
            Bytes start = range.startInclusive();
            while (start != null) {
                if (pages++ == MAX_INDEX_PAGES) {
                    return new ScanPage<>(found, start);
                }
                ScanPage<Bytes> page =
                        attachedKeys(leaseId, new KeyRange(start, range.endExclusive()));
                for (Bytes key : page.entries()) {
                    if (found.size() == PAGE_KEYS) {
                        return new ScanPage<>(found, key);
                    }
                    found.add(key);
                }
                start = page.resumeKey();
            }
        }
        return new ScanPage<>(found, null);
    }

    private ScanPage<Bytes> attachedKeys(Bytes leaseId, KeyRange range) {
        KeyExpiry attached = new KeyExpiry.Attached(leaseId);
        List<Bytes> indexed =
                cleaners.values().stream()
                        .filter(led ->
                                led.tenure().range().contains(range.startInclusive())
                                        && led.tenure().isCurrent())
                        .findFirst()
                        .map(led -> led.keys(leaseId, range, PAGE_KEYS + 1))
                        .orElse(null);
        if (indexed != null) {
            return new ScanPage<>(
                    indexed.stream()
                            .limit(PAGE_KEYS)
                            .filter(key -> attached.equals(engine.getHeader(key).expiry()))
                            .toList(),
                    indexed.size() > PAGE_KEYS ? indexed.getLast() : null);
        }
        ScanPage<ExpiryEntry> page = engine.scanExpiries(range, PAGE_KEYS, PAGE_BYTES);
        return new ScanPage<>(
                page.entries().stream()
                        .filter(entry -> entry.expiry().equals(attached))
                        .map(ExpiryEntry::key)
                        .toList(),
                page.resumeKey());
    }

    /** Returns the cleaner of a replica's tenure, or null unless the replica leads. */
    private synchronized @Nullable AttachmentCleaner currentCleaner(RegionPeer region) {
        if (observed.add(region)) {
            region.stateMachine().addExpiryObserver(new ReplicaObserver(region));
        }
        LeaderTenure tenure = region.tenure();
        if (closed || tenure == null) {
            return null;
        }
        AttachmentCleaner current = cleaners.get(region);
        if (current != null && current.tenure() == tenure) {
            return current;
        }
        AttachmentCleaner cleaner =
                new AttachmentCleaner(loop, engine, tenure, lookup, indexBudgetBytes, onCorruption);
        cleaners.put(region, cleaner);
        tenure.whenEnded(() -> {
            cleaners.remove(region, cleaner);
            cleaner.close();
        });
        cleaner.start();
        return cleaner;
    }

    private MemoryBudget.Reservation reserve(String user, int sizeBytes) {
        var reserved = waitingBudget.tryReserveRequest(user, sizeBytes, false);
        if (reserved == null) {
            throw RegionErrors.serverIsBusy(RejectionReason.WAIT_MEMORY);
        }
        return reserved;
    }

    /**
     * The error of a lease's region must not make the client change its route to the key's region.
     */
    private static RegionException unavailable(String action, Throwable failure) {
        Throwable cause = Futures.unwrap(failure);
        return RegionErrors.serverIsBusy(
                RejectionReason.LEASE_UNAVAILABLE,
                action
                        + ": "
                        + Objects.requireNonNullElse(
                                cause.getMessage(), "its region has not responded"));
    }

    /** Stops the cleanup and removes the metrics. Idempotent. */
    @Override
    public synchronized void close() {
        closed = true;
        metrics.close();
        cleaners.values().forEach(AttachmentCleaner::close);
        cleaners.clear();
    }

    /** Receives the changes of one replica, whether it leads or follows. */
    private final class ReplicaObserver implements ExpiryObserver {
        private final RegionPeer region;

        ReplicaObserver(RegionPeer region) {
            this.region = region;
        }

        @Override
        public void onExpiryUpdates(List<ExpiryUpdate> updates) {
            AttachmentCleaner cleaner = cleaners.get(region);
            if (cleaner != null) {
                cleaner.update(updates);
            }
        }

        @Override
        public void onLeaseUpdates(List<LeaseUpdate> updates) {
            boolean isLeader = cleaners.containsKey(region);
            for (LeaseUpdate update : updates) {
                if (isLeader) {
                    Objects.requireNonNull(events.get(update.kind())).increment();
                }
                // An applied end is committed, so no read is needed, even on a follower.
                if (update.hasEnded()) {
                    cleaners.values().forEach(cleaner -> cleaner.onEnded(update.leaseId()));
                }
            }
        }
    }
}

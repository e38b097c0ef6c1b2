package io.flaredb.server.lease;

import com.google.common.collect.Lists;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.lease.LeaseRanges;
import io.flaredb.kv.lease.LeaseUpdate;
import io.flaredb.kv.lease.StoredLease;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KeyDeletion;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.engine.StorageEngine;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Drives the deletion of the keys of one region's ended leases, during one {@link LeaderTenure}.
 * Never blocks. Thread-safe.
 *
 * <p>An ended lease stays stored until its keys are gone. Its release normally starts when its end
 * is applied. A scan of the region's leases starts the others: those that an earlier leader has
 * left, that did not fit in memory, or whose release has failed.
 */
final class LeaseReleaser {
    /** The leases that are released within this time share one log entry. */
    private static final Duration DELETE_DELAY = Duration.ofMillis(100);

    private static final Duration RETRY_DELAY = Duration.ofSeconds(1);
    private static final int MAX_BATCH_LEASES = 1_000;
    private static final int SCAN_PAGE_BYTES = 256 * 1024;

    /** The approximate heap size of a release, without its ranges. */
    private static final int RELEASE_BYTES = 512;

    // A name may hold only three quarters of a budget, so the rest is left for revocations.
    private static final String UNAWAITED = "expiry";
    private static final String AWAITED = "";

    /** The release of one lease. It lasts until the lease is no longer stored, or it fails. */
    private static final class Release {
        final Bytes leaseId;
        final LeaseRanges ranges;
        final MemoryBudget.Reservation memory;
        final CompletableFuture<Void> keysDeleted = new CompletableFuture<>();
        final AtomicInteger deletedPages; // shared by the releases that started together

        Release(
                Bytes leaseId,
                LeaseRanges ranges,
                MemoryBudget.Reservation memory,
                AtomicInteger deletedPages) {
            this.leaseId = leaseId;
            this.ranges = ranges;
            this.memory = memory;
            this.deletedPages = deletedPages;
        }
    }

    private final ControlLoop loop;
    private final Executor workers;
    private final StorageEngine engine;
    private final LeaderTenure tenure;
    private final Supplier<ClusterClient> cluster;
    private final MemoryBudget budget;
    private final Consumer<Throwable> onFailure;

    // Guarded by this.
    private final Map<Bytes, Release> running = new HashMap<>();
    private List<Release> finished = new ArrayList<>();
    private boolean isScanning; // or waiting to scan
    private boolean needsScan;

    LeaseReleaser(
            ControlLoop loop,
            Executor workers,
            StorageEngine engine,
            LeaderTenure tenure,
            Supplier<ClusterClient> cluster,
            MemoryBudget budget,
            Consumer<Throwable> onFailure) {
        this.loop = loop;
        this.workers = workers;
        this.engine = engine;
        this.tenure = tenure;
        this.cluster = cluster;
        this.budget = budget;
        this.onFailure = onFailure;
    }

    LeaderTenure tenure() {
        return tenure;
    }

    /** Returns the number of leases that are being released. */
    synchronized int size() {
        return running.size();
    }

    /** Starts to release the leases that have just ended. */
    void onUpdates(List<LeaseUpdate> updates) {
        List<LeaseUpdate> ended =
                updates.stream().filter(update -> !update.remainingKeys().isEmpty()).toList();
        for (List<LeaseUpdate> part : Lists.partition(ended, MAX_BATCH_LEASES)) {
            Batch batch = new Batch();
            for (LeaseUpdate update : part) {
                String share = update.kind() == LeaseUpdate.Kind.REVOKED ? AWAITED : UNAWAITED;
                if (batch.add(update.leaseId(), update.remainingKeys(), share) == null) {
                    scanAfter(DELETE_DELAY);
                }
            }
            batch.start();
        }
    }

    /** Waits for the deletion of the keys of a lease whose end this replica has applied. */
    CompletableFuture<KeyDeletion> await(Bytes leaseId, Duration maxWait) {
        Release release;
        synchronized (this) {
            release = running.get(leaseId);
        }
        if (release != null) {
            return await(release, maxWait);
        }
        return engine.hasJustDeletedLease(leaseId)
                ? CompletableFuture.completedFuture(stateWithoutValue(leaseId))
                : CompletableFuture.supplyAsync(() -> engine.getLease(leaseId), workers)
                        .thenCompose(stored -> awaitStored(leaseId, stored, maxWait));
    }

    private CompletableFuture<KeyDeletion> awaitStored(
            Bytes leaseId, @Nullable Bytes stored, Duration maxWait) {
        StoredLease lease = stored == null ? null : StoredLease.decode(stored);
        if (lease == null) {
            return CompletableFuture.completedFuture(stateWithoutValue(leaseId));
        }
        if (!lease.hasEnded()) { // the request ID was that of another write
            return CompletableFuture.completedFuture(KeyDeletion.KEY_DELETION_UNSPECIFIED);
        }
        Batch batch = new Batch();
        Release release = batch.add(leaseId, lease.keys(), AWAITED);
        batch.start();
        return await(release, maxWait);
    }

    private KeyDeletion stateWithoutValue(Bytes leaseId) {
        if (!tenure.isCurrent()) { // a snapshot may be replacing the value
            return KeyDeletion.KEY_DELETION_WAITING;
        }
        return StoredLease.isTracked(leaseId, engine.applyState(tenure.peer().id()).versionBase())
                ? KeyDeletion.KEY_DELETION_FINISHED
                : KeyDeletion.KEY_DELETION_UNSPECIFIED;
    }

    /** Waits the whole time if the release fails or is null, so that the caller does not spin. */
    private CompletableFuture<KeyDeletion> await(@Nullable Release release, Duration maxWait) {
        CompletableFuture<KeyDeletion> state = new CompletableFuture<>();
        AtomicInteger pages = release == null ? new AtomicInteger() : release.deletedPages;
        int pagesBefore = pages.get();
        Future<?> timer =
                loop.schedule(
                        maxWait,
                        () ->
                                state.complete(
                                        pages.get() == pagesBefore
                                                ? KeyDeletion.KEY_DELETION_WAITING
                                                : KeyDeletion.KEY_DELETION_ADVANCING));
        if (release != null) {
            release.keysDeleted.thenRun(() -> state.complete(KeyDeletion.KEY_DELETION_FINISHED));
        }
        return Futures.always(state, () -> timer.cancel(false));
    }

    /** Releases that share their requests. Confined to one thread until it starts. */
    private final class Batch {
        private final List<Release> releases = new ArrayList<>();
        private final AtomicInteger deletedPages = new AtomicInteger();

        /**
         * Returns the lease's release, which may be running already, or null if memory is short.
         */
        @Nullable Release add(Bytes leaseId, LeaseRanges ranges, String share) {
            synchronized (LeaseReleaser.this) {
                Release release = running.get(leaseId);
                if (release != null) {
                    return release;
                }
                long sizeBytes = RELEASE_BYTES + 4L * ranges.encoded().size();
                var memory = budget.tryReserve(share, Math.min(sizeBytes, budget.maxUserBytes()));
                if (memory == null) {
                    return null;
                }
                release = new Release(leaseId, ranges, memory, deletedPages);
                running.put(leaseId, release);
                releases.add(release);
                return release;
            }
        }

        void start() {
            if (releases.isEmpty()) {
                return;
            }
            var started =
                    CompletableFuture.supplyAsync(
                                    () ->
                                            cluster.get()
                                                    .deleteLeaseKeys(
                                                            ranges(),
                                                            deletedPages::incrementAndGet,
                                                            Deadline.after(LeaseLookup.TIMEOUT)),
                                    workers)
                            .thenCompose(deletions -> deletions);
            for (Release release : releases) {
                Futures.whenEnded(
                        started.thenCompose(deletions ->
                                Objects.requireNonNull(deletions.get(release.leaseId))),
                        failure -> {
                            if (failure == null) {
                                onKeysDeleted(release);
                            } else {
                                end(List.of(release), failure);
                            }
                        });
            }
        }

        private Map<Bytes, List<KeyRange>> ranges() {
            Map<Bytes, List<KeyRange>> ranges = new LinkedHashMap<>();
            releases.forEach(release -> ranges.put(release.leaseId, release.ranges.list()));
            return ranges;
        }
    }

    private void onKeysDeleted(Release release) {
        release.keysDeleted.complete(null);
        synchronized (this) {
            finished.add(release);
            if (finished.size() == 1) {
                loop.schedule(DELETE_DELAY, this::deleteFinished);
            }
        }
    }

    private void deleteFinished() {
        List<Release> all;
        synchronized (this) {
            all = finished;
            finished = new ArrayList<>();
        }
        for (List<Release> part : Lists.partition(all, MAX_BATCH_LEASES)) {
            Futures.whenEnded(
                    Futures.started(() -> deleteStored(part)), failure -> end(part, failure));
        }
    }

    private CompletableFuture<Void> deleteStored(List<Release> releases) {
        RaftCommand command =
                new RaftCommand.Write(
                        new Command.DeleteEndedLeases(
                                Lists.transform(releases, release -> release.leaseId)));
        if (!tenure.peer().space().hasSpaceFor(command)) {
            throw RegionErrors.storeNotWritable("disk full");
        }
        return tenure.propose(command)
                .thenAccept(result -> {
                    if (result instanceof ApplyResult.Blocked(var reason)) {
                        throw RegionErrors.serverIsBusy(reason);
                    }
                });
    }

    private void end(List<Release> releases, @Nullable Throwable failure) {
        synchronized (this) {
            releases.forEach(release -> running.remove(release.leaseId));
        }
        releases.forEach(release -> release.memory.close());
        if (failure != null) {
            onFailure.accept(failure);
            scanAfter(RETRY_DELAY);
        }
    }

    /** Releases every ended lease that is stored now. The releaser must be receiving updates. */
    synchronized void scanAfter(Duration delay) {
        needsScan = true;
        if (!isScanning && !tenure.ended().isDone()) {
            isScanning = true;
            loop.schedule(delay, this::scan);
        }
    }

    private void scan() {
        synchronized (this) {
            needsScan = false;
        }
        Futures.whenEnded(
                scanFrom(tenure.range().startInclusive()),
                failure -> {
                    if (failure != null) {
                        onFailure.accept(failure);
                    }
                    synchronized (this) {
                        isScanning = false;
                        if (needsScan || failure != null) {
                            scanAfter(RETRY_DELAY);
                        }
                    }
                });
    }

    private CompletableFuture<Void> scanFrom(@Nullable Bytes start) {
        if (start == null || tenure.ended().isDone()) {
            return CompletableFuture.completedFuture(null);
        }
        var rest = new KeyRange(start, tenure.range().endExclusive());
        return Futures.started(() ->
                        CompletableFuture.supplyAsync(
                                () -> engine.scanLeases(rest, MAX_BATCH_LEASES, SCAN_PAGE_BYTES),
                                workers))
                .thenComposeAsync(this::releasePage, workers);
    }

    /** Pauses the scan only if memory is short, so that an unavailable region delays no other. */
    private CompletableFuture<Void> releasePage(ScanPage<RawEntry> page) {
        Map<Bytes, LeaseRanges> ended = new LinkedHashMap<>();
        for (RawEntry entry : page.entries()) {
            StoredLease lease = StoredLease.decode(entry.value());
            if (lease.hasEnded()) {
                ended.put(entry.key(), lease.keys());
            }
        }
        Batch batch = new Batch();
        for (var lease : ended.entrySet()) {
            if (batch.add(lease.getKey(), lease.getValue(), UNAWAITED) == null) {
                CompletableFuture<Void> pause = new CompletableFuture<>();
                loop.schedule(DELETE_DELAY, () -> pause.complete(null));
                batch.start();
                return Futures.after(pause, () -> scanFrom(lease.getKey()));
            }
        }
        batch.start();
        return scanFrom(page.resumeKey());
    }
}

package io.flaredb.server.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.RaftCommand.ExpireAttached.Attachment;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.engine.LeaseKeyIndex;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Walks through the store's index of attached keys at a limited rate. It removes stale entries, and
 * deletes the keys of ended leases that no {@link LeaseReleaser} knows: an unsafe recovery has lost
 * the lease or brought the key back, or the lease has ended before format 19. Thread-safe.
 */
final class LeaseSweeper implements AutoCloseable {
    /** The delays after a page of the index, and after its last page. */
    private record Pace(Duration page, Duration pass) {}

    private static final Pace NORMAL = new Pace(Duration.ofSeconds(1), Duration.ofSeconds(30));

    /** Before format 19, only this sweep notices that a lease has expired. */
    private static final Pace UPGRADING = new Pace(Duration.ofMillis(20), Duration.ofMillis(200));

    private static final Duration MAX_READ_WAIT = Duration.ofSeconds(1);

    /** Other stores may learn of the new cluster version later than this one. */
    private static final long UPGRADE_LAG_NANOS = TimeUnit.SECONDS.toNanos(30);

    private final ControlLoop loop;
    private final Executor workers;
    private final LeaseKeyIndex index;
    private final LeaseLookup lookup;
    private final Function<Bytes, @Nullable RegionPeer> findLed;
    private final ClusterVersion version;
    private final Consumer<Throwable> onFailure;

    // Only the current step uses these.
    private volatile @Nullable Bytes lastLease; // null between two passes
    private volatile long upgradingUntilNanos;
    private volatile long nextPageNanos;

    private final AtomicBoolean needsPass = new AtomicBoolean();
    private final AtomicBoolean started = new AtomicBoolean();
    private volatile boolean closed;

    LeaseSweeper(
            ControlLoop loop,
            Executor workers,
            LeaseKeyIndex index,
            LeaseLookup lookup,
            Function<Bytes, @Nullable RegionPeer> findLed,
            ClusterVersion version,
            Consumer<Throwable> onFailure) {
        this.loop = loop;
        this.workers = workers;
        this.index = index;
        this.lookup = lookup;
        this.findLed = findLed;
        this.version = version;
        this.onFailure = onFailure;
        this.upgradingUntilNanos = loop.scheduler().nanoTime();
        this.nextPageNanos = upgradingUntilNanos;
    }

    /** Starts the sweep, unless it has started. The store must know the cluster version. */
    void start() {
        if (started.compareAndSet(false, true)) {
            stepAfter(UPGRADING.pass());
        }
    }

    /** Begins another pass after the current one, without the usual delay. */
    void requestPass() {
        needsPass.set(true);
    }

    private void stepAfter(Duration delay) {
        loop.schedule(
                delay,
                () -> {
                    if (!closed) {
                        Futures.whenEnded(
                                Futures.started(() ->
                                                CompletableFuture.supplyAsync(
                                                        index::removeStale, workers))
                                        .thenComposeAsync(this::sweepIfDue, workers),
                                failure -> {
                                    if (failure != null) {
                                        onFailure.accept(failure);
                                        stepAfter(NORMAL.page());
                                    }
                                });
                    }
                });
    }

    /** Checks the next page if it is due, and schedules the next step. */
    private CompletableFuture<Void> sweepIfDue(boolean removedStale) {
        long nowNanos = loop.scheduler().nanoTime();
        if (!version.allows(ClusterVersion.FORMAT_19)) {
            upgradingUntilNanos = nowNanos + UPGRADE_LAG_NANOS;
        }
        Pace pace = nowNanos - upgradingUntilNanos < 0 ? UPGRADING : NORMAL;
        boolean isDue =
                (lastLease == null && needsPass.getAndSet(false)) || nowNanos - nextPageNanos >= 0;
        CompletableFuture<?> swept = CompletableFuture.completedFuture(null);
        if (isDue) {
            swept = sweep(index.entriesAfter(lastLease));
            nextPageNanos = nowNanos + (lastLease == null ? pace.pass() : pace.page()).toNanos();
        }
        // Stale entries can arise faster than a page per second.
        return swept.thenRun(() -> stepAfter(removedStale ? UPGRADING.page() : pace.page()));
    }

    /** The next page starts with the next lease, so a lease with many keys costs one page. */
    private CompletableFuture<?> sweep(ScanPage<LeaseKeyIndex.Entry> page) {
        Set<Bytes> leaseIds = new LinkedHashSet<>();
        for (LeaseKeyIndex.Entry entry : page.entries()) {
            if (findLed.apply(entry.key()) != null) {
                leaseIds.add(entry.leaseId());
            }
        }
        Bytes last = page.resumeKey() == null ? null : page.entries().getLast().leaseId();
        lastLease = last;
        if (last != null) {
            leaseIds.add(last);
        }
        if (leaseIds.isEmpty()) {
            return CompletableFuture.completedFuture(null);
        }
        Set<Bytes> ended = new ConcurrentSkipListSet<>();
        var read = lookup.findEnded(leaseIds, ended::add);
        // The leases of a slow or unavailable region are checked in the next pass.
        return Futures.after(
                Futures.settled(loop.within(MAX_READ_WAIT, read)),
                () -> delete(List.copyOf(ended), KeyRange.ALL));
    }

    /** Deletes the keys in the regions that this store leads, one page at a time. */
    private CompletableFuture<Void> delete(List<Bytes> leaseIds, KeyRange range) {
        if (leaseIds.isEmpty() || closed) {
            return CompletableFuture.completedFuture(null);
        }
        return CompletableFuture.supplyAsync(() -> KeyPage.read(index, leaseIds, range), workers)
                .thenCompose(page ->
                        Futures.after(
                                propose(page),
                                () -> {
                                    Bytes resumeKey = page.resumeKey();
                                    if (resumeKey == null) {
                                        return CompletableFuture.completedFuture(null);
                                    }
                                    int next = page.finishedLeases();
                                    return Futures.after(
                                            delete(
                                                    List.of(leaseIds.get(next)),
                                                    new KeyRange(resumeKey, Bytes.EMPTY)),
                                            () ->
                                                    delete(
                                                            leaseIds.subList(
                                                                    next + 1, leaseIds.size()),
                                                            KeyRange.ALL));
                                }));
    }

    /** A region that fails or stalls does not keep the sweep from the others. */
    private CompletableFuture<?> propose(KeyPage page) {
        Map<LeaderTenure, List<Attachment>> byRegion = new LinkedHashMap<>();
        for (Attachment attachment : page.attachments()) {
            RegionPeer region = findLed.apply(attachment.key());
            LeaderTenure tenure = region == null ? null : region.tenure();
            if (tenure != null && tenure.range().contains(attachment.key())) {
                byRegion.computeIfAbsent(tenure, _ -> new ArrayList<>()).add(attachment);
            }
        }
        return Futures.forEach(
                byRegion.entrySet(),
                region ->
                        Futures.settled(
                                loop.within(
                                        LeaseLookup.TIMEOUT,
                                        Futures.started(() ->
                                                LeaseKeyDeleter.propose(
                                                        region.getKey(), region.getValue())))));
    }

    @Override
    public void close() {
        closed = true;
    }
}

package io.flaredb.server.lease;

import com.google.common.collect.Comparators;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDbException;
import io.flaredb.kv.apply.ExpiryObserver;
import io.flaredb.kv.lease.LeaseUpdate;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KeyDeletion;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.engine.StorageEngine;
import io.micrometer.core.instrument.Counter;
import java.time.Duration;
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
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds the lease components of a store, and gives each region that the store leads a {@link
 * LeaseReleaser}. Never blocks. Thread-safe.
 */
public final class LeaseMonitor implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(LeaseMonitor.class);

    /** How long one request of a revocation waits for the keys. */
    private static final Duration MAX_REVOCATION_WAIT = Duration.ofSeconds(1);

    private final ControlLoop loop;
    private final Executor workers;
    private final StorageEngine engine;
    private final Supplier<ClusterClient> cluster;
    private final Consumer<Throwable> onCorruption;
    private final MemoryBudget releaseBudget;
    private final AttachmentChecker checker;
    private final LeaseKeyDeleter deleter;
    private final LeaseSweeper sweeper;
    private final MetricGroup metrics;
    private final LogRateLimiter failureLog = new LogRateLimiter();
    private final Map<LeaseUpdate.Kind, Counter> events = new EnumMap<>(LeaseUpdate.Kind.class);

    /** The regions that this store leads. Written under the lock of this object. */
    private final Map<RegionPeer, LeaseReleaser> releasers = new ConcurrentHashMap<>();

    private final Set<RegionPeer> observed =
            Collections.newSetFromMap(new WeakHashMap<>()); // guarded by this
    private volatile boolean closed;

    /**
     * Creates a monitor without starting a thread.
     *
     * @param consistency how a leader confirms its leadership before it reads the keys of a lease
     * @param maxReleaseBytes the memory for the leases that are being released. The pages of keys
     *     that are being deleted get as much.
     */
    public LeaseMonitor(
            ControlLoop loop,
            StorageEngine engine,
            RegionRouter router,
            Supplier<ClusterClient> cluster,
            ClusterVersion version,
            Consistency consistency,
            long maxReleaseBytes,
            MetricGroup metrics,
            Consumer<Throwable> onCorruption) {
        this.loop = loop;
        this.workers = loop.scheduler().virtualThreads("lease-cleanup");
        this.engine = engine;
        this.cluster = cluster;
        this.metrics = metrics;
        this.onCorruption = onCorruption;
        // Separate budgets, because a release waits for pages, possibly on this store.
        this.releaseBudget = new MemoryBudget(HeapBudget.LEASE_RELEASES, maxReleaseBytes);
        var pageBudget = new MemoryBudget(HeapBudget.LEASE_RELEASES, maxReleaseBytes);
        var lookup = new LeaseLookup(cluster);
        this.checker = new AttachmentChecker(lookup);
        this.deleter =
                new LeaseKeyDeleter(
                        workers, engine.leaseKeys(), lookup, checker, consistency, pageBudget);
        this.sweeper =
                new LeaseSweeper(
                        loop,
                        workers,
                        engine.leaseKeys(),
                        lookup,
                        router::findLed,
                        version,
                        this::report);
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
                        releasers.keySet().stream()
                                .mapToInt(region -> region.stateMachine().leaseCounts().total())
                                .sum());
        metrics.gauge(
                "flaredb.lease.releases",
                "Ended leases whose keys the store is having deleted as the leader",
                () -> releasers.values().stream().mapToInt(LeaseReleaser::size).sum());
    }

    public AttachmentChecker checker() {
        return checker;
    }

    public LeaseKeyDeleter deleter() {
        return deleter;
    }

    /** Follows a replica. Call it when the replica has started and whenever its tenure changes. */
    public void onRegionChanged(RegionPeer region) {
        sweeper.start();
        currentReleaser(region);
    }

    /**
     * Waits a moment for the deletion of the keys of a lease whose end the leader has applied.
     *
     * @param timeout the time that the caller has left, or null for no limit
     */
    public CompletableFuture<KeyDeletion> awaitKeyDeletion(
            LeaderTenure tenure, Bytes leaseId, @Nullable Duration timeout) {
        LeaseReleaser releaser = releasers.get(tenure.peer());
        if (releaser == null || releaser.tenure() != tenure) {
            releaser = currentReleaser(tenure.peer());
        }
        if (releaser == null || releaser.tenure() != tenure) {
            return CompletableFuture.completedFuture(KeyDeletion.KEY_DELETION_WAITING);
        }
        // The response must arrive before the timeout, which progress restarts.
        return releaser.await(
                leaseId,
                timeout == null
                        ? MAX_REVOCATION_WAIT
                        : Comparators.min(MAX_REVOCATION_WAIT, timeout.dividedBy(3)));
    }

    /** Returns the releaser of a replica's tenure, or null unless the replica leads. */
    @CanIgnoreReturnValue
    private synchronized @Nullable LeaseReleaser currentReleaser(RegionPeer region) {
        if (observed.add(region)) {
            region.stateMachine().addExpiryObserver(new ReplicaObserver(region));
        }
        LeaderTenure tenure = region.tenure();
        if (closed || tenure == null) {
            return null;
        }
        LeaseReleaser current = releasers.get(region);
        if (current != null && current.tenure() == tenure) {
            return current;
        }
        var releaser =
                new LeaseReleaser(
                        loop, workers, engine, tenure, cluster, releaseBudget, this::report);
        releasers.put(region, releaser);
        tenure.whenEnded(() -> releasers.remove(region, releaser));
        releaser.scanAfter(Duration.ZERO);
        sweeper.requestPass();
        return releaser;
    }

    /** Reports a failure of background work, which will be repeated. */
    private void report(Throwable failure) {
        Throwable cause = Futures.unwrap(failure);
        if (cause instanceof DataCorruptionException) {
            onCorruption.accept(cause);
        } else if (closed
                || cause instanceof RegionException
                || cause instanceof RaftFailure
                || cause instanceof FlareDbException) {
            log.debug("the cleanup of ended leases was interrupted", cause);
        } else if (failureLog.isDue()) {
            log.warn("the cleanup of ended leases failed and will be retried", cause);
        }
    }

    /** Stops the sweep and removes the metrics. Idempotent. */
    @Override
    public synchronized void close() {
        closed = true;
        sweeper.close();
        metrics.close();
        releasers.clear();
    }

    /** Receives the changes of one replica, whether it leads or follows. */
    private final class ReplicaObserver implements ExpiryObserver {
        private final RegionPeer region;

        ReplicaObserver(RegionPeer region) {
            this.region = region;
        }

        @Override
        public void onLeaseUpdates(List<LeaseUpdate> updates) {
            LeaseReleaser releaser = releasers.get(region);
            if (releaser != null) {
                updates.forEach(
                        update -> Objects.requireNonNull(events.get(update.kind())).increment());
                releaser.onUpdates(updates);
            }
        }
    }
}

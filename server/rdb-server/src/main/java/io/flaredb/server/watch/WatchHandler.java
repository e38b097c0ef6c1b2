package io.flaredb.server.watch;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.WatchPosition;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.admission.ReadPool;
import io.flaredb.server.contention.LockWaitQueue;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.server.request.RequestDeniedException;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.watch.WatchDispatcher.Subscription;
import io.flaredb.storage.engine.StorageEngine;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Serves {@code WatchRegion} requests for every transport. It starts a thread only with the first
 * watch. Thread-safe.
 */
public final class WatchHandler implements AutoCloseable {
    private static final WatchStream ENDED =
            new WatchStream() {
                @Override
                public void onReady() {}

                @Override
                public void cancel() {}
            };

    private final RegionRouter router;
    private final LockWaitQueue lockWaits;
    private final WatchAdmission admission;
    private final WatchResources resources;
    private final WatchDispatcher dispatcher;
    private final MetricGroup metrics;

    /** The proposals in flight that mark a region as watched. */
    private final Map<RegionPeer, CompletableFuture<?>> marking = new ConcurrentHashMap<>();

    private boolean closed; // guarded by this

    /**
     * Creates a handler.
     *
     * @param onCorruption called if a read detects corruption
     */
    public WatchHandler(
            StorageEngine engine,
            RegionRouter router,
            ReadPool readPool,
            LockWaitQueue lockWaits,
            WatchLimits limits,
            ServerEnvironment environment,
            Consumer<Throwable> onCorruption) {
        this.router = router;
        this.lockWaits = lockWaits;
        this.admission = new WatchAdmission(environment.accessControl(), limits);
        this.metrics = environment.newMetricGroup();
        this.resources =
                new WatchResources(
                        admission,
                        limits,
                        new MemoryBudget(HeapBudget.UNSENT_EVENTS, limits.maxUnsentBytes()),
                        WatchMetrics.register(metrics),
                        environment.scheduler());
        this.dispatcher =
                new WatchDispatcher(new WatchPageReader(engine, readPool, onCorruption), resources);
        metrics.gauge(
                "flaredb.watch.streams", "Open watches, counted once per region", admission::count);

        metrics.gauge(
                "flaredb.watch.unsent.bytes",
                "Size of the watch responses that clients have not read yet",
                resources.budget()::usedBytes);
    }

    /** Returns the limits and counters, which also apply to the watches of extensions. */
    public WatchResources resources() {
        return resources;
    }

    /**
     * Starts a watch of one region, and reports everything to {@code sink}, including an invalid
     * request. {@code watchpb.proto} describes the responses. Never blocks.
     *
     * @param sender the authenticated caller
     */
    public WatchStream open(
            WatchRegionRequest request,
            CallerIdentity sender,
            WatchSink<WatchRegionResponse> sink) {
        try {
            Subscription subscription =
                    parse(request, admission.identify(sender, request.getContext()));
            admission.authorize(subscription.caller(), subscription.range());
            LeaderTenure tenure = router.tenure(request.getContext());
            RegionPeer peer = tenure.peer();
            peer.view().checkContains(subscription.range().startInclusive());
            peer.view().checkContainsEnd(subscription.range().endExclusive());
            return start(subscription, tenure, sink);
        } catch (RuntimeException e) {
            WatchMessages.end(sink, e);
            return ENDED;
        }
    }

    /**
     * Authorizes a {@code Watch} request before the store forwards it. Never blocks.
     *
     * @return the denial, or null if the caller may read the whole range
     */
    public @Nullable RequestFailure findForwardingDenial(CallerIdentity caller, KeyRange range) {
        try {
            admission.authorize("Watch", caller, range);
            return null;
        } catch (RequestDeniedException e) {
            return RequestFailure.of(e);
        }
    }

    private synchronized WatchStream start(
            Subscription subscription, LeaderTenure tenure, WatchSink<WatchRegionResponse> sink) {
        RegionPeer peer = tenure.peer();
        if (closed) {
            throw WatchDispatcher.shuttingDown();
        }
        admission.acquire(subscription.caller(), subscription.range());
        var marked = CompletableFuture.completedFuture(peer).thenCompose(this::markWatched);
        CompletableFuture<?> readable =
                Futures.after(marked, () -> peer.readIndex(Consistency.READ_INDEX));
        // A commit can be acknowledged before this region has applied it.
        Supplier<CompletableFuture<?>> awaitCommits =
                () ->
                        lockWaits.awaitIntents(
                                tenure.transactions(),
                                Footprint.reading(subscription.range()),
                                subscription.caller().userName(),
                                0);
        if (subscription.position() == null) {
            readable = Futures.after(readable, () -> awaitCommits.get());
        }
        // An undecided commit delays only the sync, and not the events of the other keys.
        return dispatcher.open(
                subscription,
                tenure,
                readable,
                subscription.sync() ? Futures.after(readable, () -> awaitCommits.get()) : null,
                sink);
    }

    /** Makes the region's replicas record their changes. Concurrent watches share one entry. */
    private CompletableFuture<?> markWatched(RegionPeer peer) {
        if (peer.history().isRecording()) {
            return CompletableFuture.completedFuture(null);
        }
        CompletableFuture<?> proposal =
                marking.computeIfAbsent(peer, _ -> peer.propose(new RaftCommand.MarkWatched()));
        return proposal.handle((_, failure) -> {
            marking.remove(peer, proposal);
            if (failure != null) {
                throw rejectionOfMark(peer, failure);
            }
            return peer;
        });
    }

    /**
     * The entry is idempotent, so the next leader can repeat it. Its outcome becomes unknown when
     * the leader steps down, which the replica may not have published yet.
     */
    static RuntimeException rejectionOfMark(RegionPeer peer, Throwable failure) {
        return !peer.isLeader() || Futures.unwrap(failure) instanceof RaftOutcomeUnknownException
                ? RegionErrors.notLeader(peer, peer.state().leader())
                : RegionErrors.of(peer, failure);
    }

    private static Subscription parse(WatchRegionRequest request, CallerIdentity caller) {
        KeyRange range = rangeOf(request.getStartKey(), request.getEndKey());
        if (range.isEmpty()) {
            throw new IllegalArgumentException(
                    "the range from %s to %s is empty; start_key must be below end_key"
                            .formatted(range.startInclusive(), range.endExclusive()));
        }
        WatchPosition position = request.hasPosition() ? request.getPosition() : null;
        Bytes scanKey = null;
        if (position == null) {
            scanKey = request.getInitialState() ? range.startInclusive() : null;
        } else if (position.hasScanKey()) {
            Bytes reached = bound("scan_key", position.getScanKey());
            if (reached.compareTo(range.startInclusive()) <= 0) {
                scanKey = range.startInclusive();
                position = null; // the client has no key yet, so it needs no history
            } else if (range.contains(reached)) {
                scanKey = reached;
            }
        }
        return new Subscription(
                caller,
                range,
                scanKey,
                position,
                request.getInfrequentProgress(),
                request.getSync());
    }

    /**
     * Returns the range of a watch request, or throws IllegalArgumentException if it is too long.
     */
    public static KeyRange rangeOf(ByteString start, ByteString end) {
        return new KeyRange(bound("start_key", start), bound("end_key", end));
    }

    private static Bytes bound(String field, ByteString key) {
        if (key.size() > SizeLimits.MAX_BOUND_BYTES) {
            throw new IllegalArgumentException(
                    "%s is %d bytes; the maximum is %d"
                            .formatted(field, key.size(), SizeLimits.MAX_BOUND_BYTES));
        }
        return Bytes.wrap(key.toByteArray());
    }

    /**
     * Sends each watcher its remaining changes and its final position, and ends its stream with a
     * region error. Waits up to a second for slow clients. Call it after the replicas have stopped.
     * Idempotent.
     */
    @Override
    public void close() {
        synchronized (this) {
            closed = true;
        }
        dispatcher.close();
        metrics.close();
    }
}

package io.flaredb.client.internal.watcher;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.cursor.SubrangeState;
import io.flaredb.client.internal.retry.Backoff;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.internal.spi.WatchTransport;
import io.flaredb.client.internal.spi.WatchTransport.RegionStream;
import io.flaredb.client.internal.transport.ErrorClassifier;
import io.flaredb.client.watch.WatchCursor;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Keeps a stream open to each region of a watch's range, through failures, splits and merges. Only
 * the watch's {@link WatcherLoop} may call it, except for {@link #cancel}. Each subrange has at
 * most one task in that loop.
 */
final class SubrangeStreams {
    /** The duration of one round of attempts to reopen a stream. Rounds repeat without a limit. */
    private static final Duration RECONNECT_ROUND = Duration.ofSeconds(30);

    /**
     * How long an established watch retries after a failure other than an outage or a store's limit
     * on watches.
     */
    private static final Duration REJECTION_TIMEOUT = Duration.ofMinutes(1);

    /** After this time, a watch that reopens a stream for a sync counts as disconnected. */
    private static final Duration SYNC_REOPEN_TIMEOUT = Duration.ofSeconds(5);

    private static final long MIN_BACKOFF_NANOS = TimeUnit.MILLISECONDS.toNanos(2);
    private static final long MAX_BACKOFF_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** The number of boundaries in a cursor that merges may have removed. */
    private static final int MAX_MERGED_BOUNDARIES = 256;

    /** Receives the changes of the state of all streams together. */
    interface Owner {
        /** Every subrange has opened its first stream. */
        void onEstablished(WatchCursor start);

        void onDisconnected(FlareDbException cause);

        void onReconnected();

        void fail(Throwable failure);
    }

    private final WatchManager manager;
    private final WatchTransport transport;
    private final KeyRange range;
    private final WatchProgress progress;
    private final WatcherLoop loop;
    private final PendingSyncs syncs;
    private final Owner owner;

    private final Set<RegionStream> streams = ConcurrentHashMap.newKeySet();
    private final NavigableMap<Bytes, Subrange> subranges = new TreeMap<>();
    private final List<Runnable> afterEstablishment = new ArrayList<>();
    private boolean established;
    private boolean progressChanged;
    private int mergedBoundaries;
    private int unopenedSubranges;
    private int disconnectedSubranges;

    SubrangeStreams(
            WatchManager manager,
            WatchTransport transport,
            KeyRange range,
            WatchProgress progress,
            WatcherLoop loop,
            PendingSyncs syncs,
            Owner owner) {
        this.manager = manager;
        this.transport = transport;
        this.range = range;
        this.progress = progress;
        this.loop = loop;
        this.syncs = syncs;
        this.owner = owner;
    }

    /** Opens the first streams of a subrange. */
    void connect(Bytes start, boolean fromCursor, Deadline deadline) {
        new Subrange(start, fromCursor).connect(deadline);
    }

    /** Returns the cursor after all responses, or null if none has arrived since the last call. */
    @Nullable WatchCursor pollProgress() {
        if (!progressChanged) {
            return null;
        }
        progressChanged = false;
        return progress.cursor();
    }

    void reopenForSync() {
        subranges.values().forEach(Subrange::reopenForSync);
    }

    /**
     * Completes the syncs that all streams have finished. Their events must have been delivered.
     */
    void finishSyncs() {
        if (syncs.hasPending(Long.MAX_VALUE) && !progress.isLoading()) {
            syncs.finish(
                    subranges.values().stream()
                            .mapToLong(each -> each.finishedSync)
                            .min()
                            .orElseThrow());
        }
    }

    /** Cancels all streams after the loop has ended. Thread-safe. */
    void cancel() {
        streams.forEach(this::release);
    }

    private void establish() {
        established = true;
        progressChanged = true;
        owner.onEstablished(progress.cursor());
        afterEstablishment.forEach(loop::submit);
        afterEstablishment.clear();
    }

    /** The stream of the keys that one region serves. */
    private final class Subrange {
        private final Bytes start;
        private final boolean fromCursor;
        private boolean opened; // at least once
        private boolean disconnected;
        private @Nullable RegionStream serving; // the stream whose next response is awaited

        private long streamSync; // the last sync before the stream was requested
        private long finishedSync;

        private @Nullable Backoff backoff; // null while the stream works
        private @Nullable Deadline rejectionDeadline;

        Subrange(Bytes start, boolean fromCursor) {
            this.start = start;
            this.fromCursor = fromCursor;
            unopenedSubranges++;
            subranges.put(start, this);
        }

        /** Splits the subrange first, so that the streams of all regions open in parallel. */
        void connect(Deadline deadline) {
            loop.then(
                    manager.backend().kv().locate(start, deadline),
                    region -> {
                        countMergedBoundary(region);
                        splitAtEndOf(region, deadline);
                        open(deadline);
                    },
                    this::onFailure);
        }

        /** Prevents a forged cursor from opening many streams to one region. */
        private void countMergedBoundary(RegionRef region) {
            if (fromCursor
                    && !opened
                    && !start.equals(range.startInclusive())
                    && !start.equals(region.range().startInclusive())
                    && ++mergedBoundaries > MAX_MERGED_BOUNDARIES) {
                throw new InvalidRequestException(
                        "the cursor does not match the cluster's regions: more than %d of its regions no longer exist; start without a cursor"
                                .formatted(MAX_MERGED_BOUNDARIES));
            }
        }

        private void splitAtEndOf(RegionRef region, Deadline deadline) {
            if (progress.split(start, region.range())) {
                new Subrange(region.range().endExclusive(), false).connect(deadline);
            }
        }

        private void open(Deadline deadline) {
            SubrangeState state = progress.subrange(start);
            streamSync = syncs.lastStarted();
            if (!syncs.hasPending(streamSync)) { // for example, they have timed out
                finishedSync = streamSync;
            }
            boolean sync = finishedSync < streamSync;
            Function<RegionRef, WatchRegionRequest> request =
                    region ->
                            WatchProgress.request(state, region).toBuilder().setSync(sync).build();
            CompletableFuture<RegionStream> opening =
                    established && !disconnected
                            ? transport.replace(start, request, deadline)
                            : transport.open(start, request, deadline);
            loop.then(
                    opening.thenApply(SubrangeStreams.this::track),
                    stream -> onOpened(stream, deadline),
                    this::onFailure);
        }

        private void onOpened(RegionStream stream, Deadline deadline) {
            // The route may have changed since it was looked up.
            splitAtEndOf(stream.region(), established ? reconnectDeadline() : deadline);
            WatchRegionResponse first = stream.firstResponse();
            if (first.hasPosition() && !progress.subrange(start).hasPosition()) {
                progress.moveTo(start, stream.region().regionId(), first.getPosition());
            }
            rejectionDeadline = null;
            if (!opened) {
                opened = true;
                unopenedSubranges--;
            }
            if (disconnected) {
                disconnected = false;
                if (--disconnectedSubranges == 0) {
                    owner.onReconnected();
                }
            }
            if (established) {
                onResponse(stream, first);
                return;
            }
            afterEstablishment.add(() -> onResponse(stream, first));
            if (unopenedSubranges == 0) {
                establish();
            }
        }

        private void onResponse(RegionStream stream, WatchRegionResponse response) {
            progressChanged = true;
            serving = null;
            if (response.getHistoryLost()) {
                release(stream);
                progress.resync(start);
                reconnect();
                return;
            }
            if (unite(stream, response, subranges.lowerEntry(start))
                    || unite(stream, response, subranges.higherEntry(start))) {
                return;
            }
            serving = stream;
            loop.then(
                    stream.next(),
                    next -> {
                        if (serving != stream) {
                            return;
                        }
                        if (!next.getHistoryLost()) {
                            backoff = null;
                        }
                        onResponse(stream, next);
                    },
                    failure -> {
                        if (serving == stream) {
                            serving = null;
                            release(stream);
                            onFailure(failure);
                        }
                    });
            progress.advance(start, response);
            if (response.getSynced()) {
                finishedSync = streamSync;
            }
            reopenForSync();
        }

        /**
         * Concurrent syncs share the next stream, so they cannot keep each other from finishing.
         */
        void reopenForSync() {
            RegionStream stream = serving;
            if (stream != null && finishedSync == streamSync && streamSync < syncs.lastStarted()) {
                serving = null;
                release(stream);
                connect(Deadline.after(SYNC_REOPEN_TIMEOUT, loop::isEnded));
            }
        }

        /** Replaces two streams to a merged region with one, as soon as their positions meet. */
        private boolean unite(
                RegionStream stream,
                WatchRegionResponse response,
                Map.@Nullable Entry<Bytes, Subrange> adjacent) {
            if (adjacent == null) {
                return false;
            }
            Subrange neighbor = adjacent.getValue();
            RegionStream other = neighbor.serving;
            if (other == null
                    || !hasSameHistory(other.region(), stream.region())
                    || !progress.advanceAndUnite(start, response, neighbor.start)) {
                return false;
            }
            neighbor.serving = null;
            release(other);
            release(stream);
            boolean isLeft = start.compareTo(neighbor.start) < 0;
            subranges.remove(isLeft ? neighbor.start : start);
            Subrange united = isLeft ? this : neighbor;
            united.finishedSync = Math.min(finishedSync, neighbor.finishedSync);
            united.connect(reconnectDeadline());
            return true;
        }

        private void onFailure(Throwable failure) {
            FlareDbException cause = established ? asTransient(failure) : null;
            if (cause == null) {
                owner.fail(failure);
                return;
            }
            if (!disconnected) {
                disconnected = true;
                manager.metrics().watchDisconnected();
                if (disconnectedSubranges++ == 0) {
                    owner.onDisconnected(cause);
                }
            }
            reconnect();
        }

        /** Returns the failure as an exception of the API, or null if it ends the watch. */
        private @Nullable FlareDbException asTransient(Throwable failure) {
            if (failure instanceof RetryableException) {
                return new UnavailableException(String.valueOf(failure.getMessage()), failure);
            }
            if (!(failure instanceof FlareDbException known)
                    || known instanceof AccessDeniedException
                    || known instanceof InvalidRequestException) {
                return null;
            }
            if (known instanceof UnavailableException
                    || ErrorClassifier.isRejectedByServer(known)) {
                return known;
            }
            if (rejectionDeadline == null) {
                rejectionDeadline = Deadline.after(REJECTION_TIMEOUT);
            }
            return rejectionDeadline.isExpired() ? null : known;
        }

        private void reconnect() {
            if (backoff == null) {
                backoff = new Backoff(MIN_BACKOFF_NANOS, MAX_BACKOFF_NANOS);
            }
            manager.timer()
                    .after(
                            backoff.nextDelayNanos(),
                            () -> loop.submit(() -> connect(reconnectDeadline())));
        }
    }

    /** A stream from before a merge may be at a position that the merged region cannot serve. */
    private static boolean hasSameHistory(RegionRef first, RegionRef second) {
        return first.regionId() == second.regionId()
                && first.context().getRegionEpoch().getVersion()
                        == second.context().getRegionEpoch().getVersion();
    }

    private Deadline reconnectDeadline() {
        return Deadline.after(RECONNECT_ROUND, loop::isEnded);
    }

    private RegionStream track(RegionStream stream) {
        streams.add(stream);
        if (loop.isEnded()) { // cancel() may have missed this stream
            release(stream);
        }
        return stream;
    }

    private void release(RegionStream stream) {
        streams.remove(stream);
        stream.cancel();
    }
}

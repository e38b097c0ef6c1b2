package io.flaredb.client.internal.watcher;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.concurrent.ApplicationCode;
import io.flaredb.client.internal.cursor.CursorState;
import io.flaredb.client.internal.cursor.LazyCursor;
import io.flaredb.client.internal.cursor.SubrangeState;
import io.flaredb.client.internal.retry.Backoff;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.internal.spi.WatchTransport;
import io.flaredb.client.internal.spi.WatchTransport.RegionStream;
import io.flaredb.client.internal.transport.ErrorClassifier;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchCursor;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Queue;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentNavigableMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Runs one watch: keeps a stream open to each region of the range, and delivers the events of all
 * streams to a listener. Thread-safe.
 *
 * <p>All work runs as tasks of one serial queue. The next task starts only after the listener has
 * received the events of the previous task, and each subrange has at most one task in the queue. A
 * slow listener therefore stops the streams, and a stream always resumes after the last delivered
 * event.
 */
public final class RangeWatcher implements WatchConsumer.Source {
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

    /** After this many steps, a watcher yields its thread if other watchers are waiting. */
    private static final int STEPS_BEFORE_YIELD = 64;

    /** The number of boundaries in a cursor that merges may have removed. */
    static final int MAX_MERGED_BOUNDARIES = 256;

    private final WatchManager manager;
    private final WatchTransport transport;
    private final KeyRange range;
    private final WatchOptions options;
    private final WatchListener listener;
    private final @Nullable WatchConsumer consumer; // the listener, if it is a consumer
    private final ApplicationCode application = ApplicationCode.registered();

    private final CompletableFuture<Watch> established = new CompletableFuture<>();
    private final Set<RegionStream> streams = ConcurrentHashMap.newKeySet();
    private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
    private final AtomicInteger wakeups = new AtomicInteger(); // positive while a thread runs
    private final AtomicBoolean ended = new AtomicBoolean();
    private volatile @Nullable Throwable unreportedFailure;
    private volatile @Nullable WatchCursor cursor; // null until the watch is established

    /** The calls of {@link #sync} are numbered from 1. */
    private final AtomicLong lastSync = new AtomicLong();

    private final ConcurrentNavigableMap<Long, CompletableFuture<Void>> syncs =
            new ConcurrentSkipListMap<>();

    // Only tasks use the following fields.
    private long lastStartedSync;
    private final Queue<WatchEvent> undelivered = new ArrayDeque<>();
    private final List<Runnable> afterEstablishment = new ArrayList<>();
    private @Nullable WatchProgress progress;
    private boolean progressChanged;
    private final NavigableMap<Bytes, Subrange> subranges = new TreeMap<>();
    private int mergedBoundaries;
    private int unopenedSubranges;
    private int disconnectedSubranges;

    RangeWatcher(
            WatchManager manager,
            WatchTransport transport,
            KeyRange range,
            WatchOptions options,
            WatchListener listener) {
        this.manager = manager;
        this.transport = transport;
        this.range = Objects.requireNonNull(range, "range");
        this.options = Objects.requireNonNull(options, "options");
        this.listener = Objects.requireNonNull(listener, "listener");
        this.consumer = listener instanceof WatchConsumer paced ? paced : null;
    }

    @Override
    public CompletableFuture<Watch> start(Deadline deadline) {
        manager.register(this);
        if (ended.get()) {
            manager.unregister(this);
        }
        submit(() -> {
            checkRange();
            then(manager.backend().clusterId(deadline), id -> begin(id, deadline), this::fail);
        });
        return established;
    }

    private void checkRange() {
        if (range.isEmpty()) {
            throw new InvalidRequestException(
                    "cannot watch " + describe(range) + ": the start must be less than the end");
        }
        WatchCursor from = options.cursor();
        if (from != null && !from.range().equals(range)) {
            throw new InvalidRequestException(
                    "the cursor belongs to a watch of %s, not of %s; watch the same range, or start without a cursor"
                            .formatted(describe(from.range()), describe(range)));
        }
    }

    private static String describe(KeyRange range) {
        Bytes start = range.startInclusive();
        Bytes end = range.endExclusive();
        return end.equals(start.next())
                ? "the key " + start
                : "the keys from %s to %s"
                        .formatted(
                                start.isEmpty() ? "the start" : start,
                                end.isEmpty() ? "the end" : end);
    }

    private void begin(long clusterId, Deadline deadline) {
        WatchCursor from = options.cursor();
        boolean scan = options.initialState();
        CursorState start =
                from != null
                        ? LazyCursor.stateOf(from)
                        : new CursorState(
                                clusterId, scan, List.of(SubrangeState.unpositioned(range, scan)));
        if (start.clusterId() != clusterId) {
            throw new InvalidRequestException(
                    "the cursor belongs to another cluster (%s; this is cluster %s); start without a cursor"
                            .formatted(
                                    Long.toUnsignedString(start.clusterId()),
                                    Long.toUnsignedString(clusterId)));
        }
        progress = new WatchProgress(start, undelivered::add);
        for (SubrangeState subrange : start.subranges()) {
            new Subrange(subrange.range().startInclusive(), from != null).connect(deadline);
        }
    }

    private WatchProgress progress() {
        return Objects.requireNonNull(progress);
    }

    private boolean isEstablished() {
        return cursor != null;
    }

    private void establish() {
        cursor = progress().cursor();
        progressChanged = true;
        established.complete(this);
        tasks.addAll(afterEstablishment);
        afterEstablishment.clear();
    }

    /** The stream of the keys that one region serves. Only tasks use it. */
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
            then(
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
            if (progress().split(start, region.range())) {
                new Subrange(region.range().endExclusive(), false).connect(deadline);
            }
        }

        private void open(Deadline deadline) {
            SubrangeState state = progress().subrange(start);
            streamSync = lastStartedSync;
            if (syncs.headMap(streamSync, true).isEmpty()) { // for example, they have timed out
                finishedSync = streamSync;
            }
            boolean sync = finishedSync < streamSync;
            Function<RegionRef, WatchRegionRequest> request =
                    region ->
                            WatchProgress.request(state, region).toBuilder().setSync(sync).build();
            CompletableFuture<RegionStream> opening =
                    isEstablished() && !disconnected
                            ? transport.replace(start, request, deadline)
                            : transport.open(start, request, deadline);
            then(
                    opening.thenApply(RangeWatcher.this::track),
                    stream -> onOpened(stream, deadline),
                    this::onFailure);
        }

        private void onOpened(RegionStream stream, Deadline deadline) {
            // The route may have changed since it was looked up.
            splitAtEndOf(stream.region(), isEstablished() ? reconnectDeadline() : deadline);
            WatchRegionResponse first = stream.firstResponse();
            if (first.hasPosition() && !progress().subrange(start).hasPosition()) {
                progress().moveTo(start, stream.region().regionId(), first.getPosition());
            }
            rejectionDeadline = null;
            if (!opened) {
                opened = true;
                unopenedSubranges--;
            }
            if (disconnected) {
                disconnected = false;
                if (--disconnectedSubranges == 0) {
                    callListener(listener::onReconnected);
                }
            }
            if (isEstablished()) {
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
                progress().resync(start);
                reconnect();
                return;
            }
            if (unite(stream, response, subranges.lowerEntry(start))
                    || unite(stream, response, subranges.higherEntry(start))) {
                return;
            }
            serving = stream;
            then(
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
            progress().advance(start, response);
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
            if (stream != null && finishedSync == streamSync && streamSync < lastStartedSync) {
                serving = null;
                release(stream);
                connect(Deadline.after(SYNC_REOPEN_TIMEOUT, ended::get));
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
                    || !progress().advanceAndUnite(start, response, neighbor.start)) {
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
            FlareDbException cause = isEstablished() ? asTransient(failure) : null;
            if (cause == null) {
                fail(failure);
                return;
            }
            if (!disconnected) {
                disconnected = true;
                manager.metrics().watchDisconnected();
                if (disconnectedSubranges++ == 0) {
                    callListener(() -> listener.onDisconnected(cause));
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
                            () -> submit(() -> connect(reconnectDeadline())));
        }
    }

    /** A stream from before a merge may be at a position that the merged region cannot serve. */
    private static boolean hasSameHistory(RegionRef first, RegionRef second) {
        return first.regionId() == second.regionId()
                && first.context().getRegionEpoch().getVersion()
                        == second.context().getRegionEpoch().getVersion();
    }

    private Deadline reconnectDeadline() {
        return Deadline.after(RECONNECT_ROUND, ended::get);
    }

    private RegionStream track(RegionStream stream) {
        streams.add(stream);
        if (ended.get()) { // end() may have missed this stream
            release(stream);
        }
        return stream;
    }

    private void release(RegionStream stream) {
        streams.remove(stream);
        stream.cancel();
    }

    /** Submits one of two tasks when a future completes. */
    private <T> void then(
            CompletableFuture<T> future, Consumer<T> onSuccess, Consumer<Throwable> onFailure) {
        future.whenComplete((value, error) ->
                submit(
                        error == null
                                ? () -> onSuccess.accept(value)
                                : () -> onFailure.accept(Futures.unwrap(error))));
    }

    private void submit(Runnable task) {
        if (!ended.get()) {
            tasks.add(task);
            resume();
        }
    }

    @Override
    public void resume() {
        if (wakeups.getAndIncrement() == 0) {
            schedule();
        }
    }

    private void schedule() {
        boolean mayBlock = mayBlock();
        manager.execute(() -> run(mayBlock), mayBlock);
    }

    /** Establishing a watch needs no listener thread, so a listener can wait for a new watch. */
    private boolean mayBlock() {
        return isEstablished() && manager.mayBlock(listener);
    }

    private void run(boolean onListenerThread) {
        long steps = 0;
        for (int seen = wakeups.get(); seen != 0; seen = wakeups.addAndGet(-seen)) {
            try {
                boolean advanced = true;
                while (advanced && !ended.get()) {
                    if ((!onListenerThread && mayBlock())
                            || (++steps > STEPS_BEFORE_YIELD
                                    && manager.hasWaitingWatchers(onListenerThread))) {
                        schedule(); // wakeups stays positive
                        return;
                    }
                    advanced = step();
                }
            } catch (RuntimeException | Error e) {
                fail(e);
            }
            if (ended.get()) {
                if (!onListenerThread && mayBlock()) {
                    schedule();
                    return;
                }
                undelivered.clear();
                tasks.clear();
                reportFailure();
            }
        }
    }

    /** Delivers one event or runs one task. Returns false if neither is possible. */
    private boolean step() {
        if (!undelivered.isEmpty()) {
            if (consumer != null && !consumer.isReady()) {
                return false;
            }
            WatchEvent event = undelivered.remove();
            manager.metrics().watchEventDelivered(event instanceof WatchEvent.Resync);
            if (callListener(() -> listener.onEvent(event))) {
                cursor = event.cursor();
            }
            return true;
        }
        if (progressChanged) {
            progressChanged = false;
            WatchCursor reached = progress().cursor();
            cursor = reached;
            if (consumer != null) {
                consumer.onProgress(reached);
            }
            finishSyncs();
            return true;
        }
        if (lastStartedSync < lastSync.get()) {
            lastStartedSync = lastSync.get();
            subranges.values().forEach(Subrange::reopenForSync);
            return true;
        }
        Runnable task = tasks.poll();
        if (task != null) {
            task.run();
        }
        return task != null;
    }

    /**
     * Completes when the listener has received every change that was acknowledged before this call.
     * The position of an idle stream can be seconds old, so each stream is reopened, which makes
     * its store confirm the leadership and report when the stream has caught up. The watch must be
     * established.
     */
    public CompletableFuture<Void> sync(Deadline deadline) {
        CompletableFuture<Void> synced = new CompletableFuture<>();
        synchronized (syncs) { // a task must not see the number before the future
            long number = lastSync.get() + 1;
            syncs.put(number, synced);
            lastSync.set(number);
            synced.whenComplete((done, error) -> syncs.remove(number));
        }
        manager.timer()
                .poll(
                        synced,
                        deadline.remainingNanos(),
                        () -> 0,
                        () ->
                                synced.completeExceptionally(
                                        new UnavailableException(
                                                "the watch of "
                                                        + describe(range)
                                                        + " has not caught up"
                                                        + deadline.timeoutSuffix())));
        if (ended.get()) { // end() may have missed this call
            failSyncs();
        }
        resume();
        return synced;
    }

    private void finishSyncs() {
        if (!syncs.isEmpty() && !progress().isLoading()) {
            long finished =
                    subranges.values().stream()
                            .mapToLong(each -> each.finishedSync)
                            .min()
                            .orElseThrow();
            syncs.headMap(finished, true).values().forEach(each -> each.complete(null));
        }
    }

    private void failSyncs() {
        syncs.values()
                .forEach(each ->
                        each.completeExceptionally(
                                new RequestRejectedException(
                                        "the watch of " + describe(range) + " has ended")));
    }

    private void reportFailure() {
        Throwable failure = unreportedFailure;
        if (failure == null) {
            return;
        }
        unreportedFailure = null;
        callListener(() -> listener.onError(failure));
    }

    /** Returns false if the callback has failed, which ends the watch. */
    private boolean callListener(Runnable callback) {
        Throwable failure =
                application.runCallback(() -> "a listener of " + describe(range), callback);
        if (failure != null) {
            fail(failure);
        }
        return failure == null;
    }

    @Override
    public WatchCursor cursor() {
        return Objects.requireNonNull(cursor, "the watch is not established");
    }

    /**
     * Ends the watch with an error, which goes to the future of {@link #start} or, if that is
     * complete, to the listener. Has no effect on a watch that has ended.
     */
    public void fail(Throwable failure) {
        if (end() && !established.completeExceptionally(failure)) {
            unreportedFailure = failure;
            resume();
        }
    }

    @Override
    public void close() {
        unreportedFailure = null;
        if (end() && !established.cancel(false)) {
            resume(); // releases the undelivered events
        }
    }

    private boolean end() {
        if (!ended.compareAndSet(false, true)) {
            return false;
        }
        streams.forEach(this::release);
        manager.unregister(this);
        failSyncs();
        return true;
    }
}

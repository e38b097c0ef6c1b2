package io.flaredb.client.internal.watcher;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.concurrent.ApplicationCode;
import io.flaredb.client.internal.cursor.CursorState;
import io.flaredb.client.internal.cursor.LazyCursor;
import io.flaredb.client.internal.cursor.SubrangeState;
import io.flaredb.client.internal.spi.WatchTransport;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchCursor;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.net.flow.Deadline;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Runs one watch: delivers the events of its {@link SubrangeStreams} to a listener. Thread-safe.
 *
 * <p>All work runs in one {@link WatcherLoop}. The next task starts only after the listener has
 * received the events of the previous task. A slow listener therefore stops the streams, and a
 * stream always resumes after the last delivered event.
 */
public final class RangeWatcher implements WatchConsumer.Source {
    private final WatchManager manager;
    private final WatchTransport transport;
    private final KeyRange range;
    private final WatchOptions options;
    private final WatchListener listener;
    private final @Nullable WatchConsumer consumer; // the listener, if it is a consumer
    private final ApplicationCode application = ApplicationCode.registered();

    private final CompletableFuture<Watch> established = new CompletableFuture<>();
    private final Delivery delivery = new Delivery();
    private final WatcherLoop loop;
    private final PendingSyncs syncs = new PendingSyncs();
    private final Queue<WatchEvent> undelivered = new ArrayDeque<>(); // only the loop uses it
    private volatile @Nullable SubrangeStreams streams; // null until the cluster ID is known
    private volatile @Nullable Throwable unreportedFailure;
    private volatile @Nullable WatchCursor cursor; // null until the watch is established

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
        this.loop = new WatcherLoop(manager, delivery);
    }

    @Override
    public CompletableFuture<Watch> start(Deadline deadline) {
        manager.register(this);
        if (loop.isEnded()) {
            manager.unregister(this);
        }
        loop.submit(() -> {
            checkRange();
            loop.then(manager.backend().clusterId(deadline), id -> begin(id, deadline), this::fail);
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
        var progress = new WatchProgress(start, undelivered::add);
        var opening =
                new SubrangeStreams(manager, transport, range, progress, loop, syncs, delivery);
        streams = opening;
        for (SubrangeState subrange : start.subranges()) {
            opening.connect(subrange.range().startInclusive(), from != null, deadline);
        }
    }

    @Override
    public void resume() {
        loop.resume();
    }

    /** The part of the watcher that its loop runs. */
    private final class Delivery implements WatcherLoop.Work, SubrangeStreams.Owner {
        /**
         * Establishing a watch needs no listener thread, so a listener can wait for a new watch.
         */
        @Override
        public boolean mayBlock() {
            return cursor != null && manager.mayBlock(listener);
        }

        /** Delivers one event, reports the progress, starts new syncs, or runs one task. */
        @Override
        public boolean step() {
            if (!undelivered.isEmpty()) {
                return deliverNext();
            }
            SubrangeStreams current = streams;
            return (current != null && (reportProgress(current) || startSyncs(current)))
                    || loop.runNextTask();
        }

        private boolean deliverNext() {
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

        private boolean reportProgress(SubrangeStreams current) {
            WatchCursor reached = current.pollProgress();
            if (reached == null) {
                return false;
            }
            cursor = reached;
            if (consumer != null) {
                consumer.onProgress(reached);
            }
            current.finishSyncs();
            return true;
        }

        private boolean startSyncs(SubrangeStreams current) {
            if (!syncs.startNew()) {
                return false;
            }
            current.reopenForSync();
            return true;
        }

        @Override
        public void onEstablished(WatchCursor start) {
            cursor = start;
            established.complete(RangeWatcher.this);
        }

        @Override
        public void onDisconnected(FlareDbException cause) {
            callListener(() -> listener.onDisconnected(cause));
        }

        @Override
        public void onReconnected() {
            callListener(listener::onReconnected);
        }

        @Override
        public void fail(Throwable failure) {
            RangeWatcher.this.fail(failure);
        }

        @Override
        public void afterEnd() {
            undelivered.clear();
            Throwable failure = unreportedFailure;
            if (failure != null) {
                unreportedFailure = null;
                callListener(() -> listener.onError(failure));
            }
        }
    }

    /**
     * Completes when the listener has received every change that was acknowledged before this call.
     * The position of an idle stream can be seconds old, so each stream is reopened, which makes
     * its store confirm the leadership and report when the stream has caught up. The watch must be
     * established.
     */
    public CompletableFuture<Void> sync(Deadline deadline) {
        CompletableFuture<Void> synced = syncs.add();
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
        if (loop.isEnded()) { // end() may have missed this call
            failSyncs();
        }
        resume();
        return synced;
    }

    private void failSyncs() {
        syncs.failAll(() ->
                new RequestRejectedException("the watch of " + describe(range) + " has ended"));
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
        if (!loop.end()) {
            return false;
        }
        SubrangeStreams current = streams;
        if (current != null) {
            current.cancel();
        }
        manager.unregister(this);
        failSyncs();
        return true;
    }
}

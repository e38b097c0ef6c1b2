package io.flaredb.etcd.watch;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.time.CoalescingTrigger;
import io.flaredb.server.request.RequestDeniedException;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.watch.CatchUpReader;
import io.grpc.Status;
import java.util.ArrayDeque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Queue;
import java.util.SequencedMap;
import java.util.SequencedSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One {@code Watch} call: it handles the requests in order, and delivers the events of its watchers
 * under flow control.
 *
 * <p>It serves one watcher at a time, and stays with it until a revision is complete, because
 * clients expect consecutive fragments. Public methods are thread-safe.
 */
public final class EtcdWatchStream {
    private static final Logger LOG = LoggerFactory.getLogger(EtcdWatchStream.class);

    /** Small responses up to this total do not wait for the transport to send each other. */
    private static final int BURST_BYTES = 16 * 1024;

    private static final long NO_WATCH_ID = -1;

    /** A request, and the state of the key space after its arrival. */
    private record QueuedRequest(WatchRequest request, CompletableFuture<KeySpaceState> state) {}

    private final EtcdWatchDispatcher dispatcher;
    private final HistoryFeed feed;
    private final CatchUpReader<EtcdWatcher, ChangePosition, Event> catchUp;
    private final LargeRevisionMemory largeRevisions;
    private final EtcdWatchSink sink;
    private final Runnable wake;
    private final WatcherRegistry watchers;
    private final Queue<QueuedRequest> requests = new ArrayDeque<>(); // the transport bounds it
    private final EventBuffer buffer = new EventBuffer();

    /** The watchers with pending events that have not been found missing from the cache. */
    private final SequencedSet<EtcdWatcher> current = new LinkedHashSet<>();

    /** The watchers that wait for a page of the leader's history. */
    private final Set<EtcdWatcher> behind = new HashSet<>();

    /** The watchers that have received a page. They take turns with the current ones. */
    private final SequencedSet<EtcdWatcher> loaded = new LinkedHashSet<>();

    /** The watchers whose history is gone, and the compact revision to report. */
    private final SequencedMap<EtcdWatcher, Long> compacted = new LinkedHashMap<>();

    /** The watcher that owns the buffer, or waits for memory. */
    private @Nullable EtcdWatcher active;

    private boolean prefersLoaded;
    private boolean progressRequested;
    private boolean released;

    EtcdWatchStream(EtcdWatchDispatcher dispatcher, CallerIdentity caller, EtcdWatchSink sink) {
        this.dispatcher = dispatcher;
        this.feed = dispatcher.feed;
        this.catchUp = dispatcher.catchUp;
        this.largeRevisions = dispatcher.largeRevisions;
        this.sink = sink;
        this.wake = new CoalescingTrigger(dispatcher.loop, this::schedule);
        this.watchers =
                new WatcherRegistry(dispatcher.access(), dispatcher.resources.admission(), caller);
    }

    /** Queues a request. See {@link EtcdWatchSink#onRequestHandled}. */
    public void onRequest(WatchRequest request) {
        runOnLoop(() -> {
            requests.add(new QueuedRequest(request, dispatcher.history.state()));
            schedule();
        });
    }

    public void onReady() {
        wake.run();
    }

    /** Ends all watchers without a response. Idempotent. */
    public void close() {
        dispatcher.loop.execute(this::release);
    }

    /** Ends the stream with an error. */
    void fail(Status status) {
        runOnLoop(() -> abort(status));
    }

    private void abort(Status status) {
        release();
        sink.fail(status);
    }

    private void runOnLoop(Runnable step) {
        dispatcher.loop.execute(() -> run(step));
    }

    private void schedule() {
        if (!released) {
            dispatcher.schedule(this);
        }
    }

    /** Runs a step. An exception ends this stream and no other. */
    void run(Runnable step) {
        try {
            if (!released) {
                step.run();
            }
        } catch (RuntimeException | Error e) {
            LOG.error("an etcd watch stream failed", e);
            abort(Status.INTERNAL.withDescription(e.toString()));
        }
    }

    /** Handles at most one request, and delivers at most one slice of events. */
    void serve() {
        if (sink.isReady()) {
            dispatcher.scheduler.onSent(this);
            if (largeRevisions.isSending(this)) {
                largeRevisions.release(this);
            }
        } else if (largeRevisions.isSending(this)
                || dispatcher.scheduler.unsentBytes(this) >= BURST_BYTES
                || dispatcher.resources.budget().isShort()) {
            return;
        }
        if (active == null) {
            if (!compacted.isEmpty()) {
                endCompacted(compacted.firstEntry().getKey(), compacted.firstEntry().getValue());
                return;
            }
            handleNextRequest();
            active = nextWatcher();
        }
        if (active != null && !behind.contains(active) && !largeRevisions.isWaiting(this)) {
            advance(active);
        }
        sendRequestedProgress();
    }

    private void handleNextRequest() {
        QueuedRequest next = requests.peek();
        if (next == null) {
            return;
        }
        KeySpaceState state = next.state().getNow(null);
        if (state == null) {
            dispatcher.awaitHistory(this);
            return;
        }
        // A replica may lack that revision, or have a large write that cannot end.
        if (feed.isBehind(state.getRevision()) && !dispatcher.history.readsReplica()) {
            dispatcher.awaitHistory(this);
            return;
        }
        WatchRequest request = requests.remove().request();
        switch (request.getRequestUnionCase()) {
            case CREATE_REQUEST -> create(request.getCreateRequest(), state);
            case CANCEL_REQUEST -> cancel(request.getCancelRequest().getWatchId(), state);
            case PROGRESS_REQUEST -> progressRequested = true;
            case REQUESTUNION_NOT_SET -> {}
        }
        sink.onRequestHandled(request);
        schedule();
    }

    private void create(WatchCreateRequest request, KeySpaceState state) {
        EtcdWatcher watcher;
        try {
            watcher = watchers.create(request, state, this);
        } catch (WatcherRegistry.InvalidWatchException e) {
            reject(state, String.valueOf(e.getMessage()));
            return;
        } catch (RequestDeniedException e) {
            reject(state, reasonOf(e));
            return;
        } catch (EtcdException e) {
            reject(state, EtcdError.cancelReasonOf(e.getStatus()));
            return;
        }
        feed.add(watcher, state);
        send(response(watcher.id(), state.getRevision()).setCreated(true));
        long firstRevision = MvccReader.firstWatchableRevision(state);
        if (request.getStartRevision() != 0 && request.getStartRevision() < firstRevision) {
            endCompacted(watcher, firstRevision);
        }
    }

    private void reject(KeySpaceState state, String reason) {
        var response = response(NO_WATCH_ID, state.getRevision());
        send(response.setCreated(true).setCanceled(true).setCancelReason(reason));
    }

    private static String reasonOf(RequestDeniedException denial) {
        return switch (denial.code()) {
            case PERMISSION_DENIED ->
                    EtcdError.cancelReasonOf(EtcdError.PERMISSION_DENIED.status());
            case UNAUTHENTICATED -> EtcdError.cancelReasonOf(EtcdError.INVALID_AUTH_TOKEN.status());
            default -> "flaredb: " + denial.getMessage();
        };
    }

    private void cancel(long id, KeySpaceState state) {
        EtcdWatcher watcher = watchers.find(id);
        if (watcher != null) {
            remove(watcher);
        }
        if (watcher != null || watchers.freeCompactedId(id)) {
            send(response(id, state.getRevision()).setCanceled(true));
        }
    }

    /**
     * A client resumes after the reported revision. That must not be before a sent event or the
     * start of a watcher.
     */
    private void sendRequestedProgress() {
        if (progressRequested
                && !released
                && active == null
                && current.isEmpty()
                && loaded.isEmpty()
                && compacted.isEmpty()
                && behind.isEmpty()) {
            progressRequested = false;
            if (!watchers.all().isEmpty()
                    && watchers.all().stream().noneMatch(each -> each.isAheadOf(feed.revision()))) {
                send(response(NO_WATCH_ID, feed.revision()));
            }
        }
    }

    /** Rechecks the permissions of idle watchers, and sends the periodic notifications. */
    void endInterval() {
        boolean canNotify = sink.isReady() && buffer.isEmpty();
        for (EtcdWatcher watcher : List.copyOf(watchers.all())) {
            if (!released
                    && canNotify
                    && !watcher.equals(active)
                    && isAuthorized(watcher)
                    && watcher.endInterval(feed.revision())) {
                send(response(watcher.id(), feed.revision()));
            }
        }
    }

    /** Learns that an idle watcher has an event to deliver. */
    void onPending(EtcdWatcher watcher) {
        if (!watcher.equals(active)) {
            current.add(watcher);
        }
        schedule();
    }

    /** A stream finishes one page before it gets the next, which keeps its watchers together. */
    boolean acceptsPage(EtcdWatcher watcher) {
        return loaded.isEmpty() || watcher.equals(active);
    }

    void onPageLoaded(EtcdWatcher watcher) {
        behind.remove(watcher);
        if (!watcher.equals(active)) {
            loaded.add(watcher);
        }
        schedule();
    }

    /** The cancellation must not come between the fragments of another watcher. */
    void onCompacted(EtcdWatcher watcher, long compactRevision) {
        if (watcher.equals(active)) {
            endCompacted(watcher, compactRevision);
        } else {
            catchUp.release(watcher);
            compacted.put(watcher, compactRevision);
            schedule();
        }
    }

    private @Nullable EtcdWatcher nextWatcher() {
        prefersLoaded = !prefersLoaded;
        if (!loaded.isEmpty() && (prefersLoaded || current.isEmpty())) {
            catchUp.wake();
            return loaded.removeFirst();
        }
        return current.isEmpty() ? null : current.removeFirst();
    }

    private void advance(EtcdWatcher watcher) {
        EventSlice slice = nextSlice(watcher);
        if (slice != null) {
            deliver(watcher, slice);
            return;
        }
        catchUp.release(watcher);
        catchUp.await(watcher);
        behind.add(watcher);
        if (buffer.isEmpty()) {
            active = null;
            schedule();
        }
    }

    /** Returns null if the watcher needs another page. */
    private @Nullable EventSlice nextSlice(EtcdWatcher watcher) {
        if (!watcher.hasPending()) { // the feed was in the middle of the buffer's revision
            return new EventSlice(List.of(), watcher.next());
        }
        var page = catchUp.pageOf(watcher);
        if (page != null) {
            return watcher.read(page, dispatcher.pageBytes(this));
        }
        return feed.hasCached(watcher) && !watcher.isSparse()
                ? feed.readCached(watcher, dispatcher.pageBytes(this))
                : null;
    }

    private void deliver(EtcdWatcher watcher, EventSlice slice) {
        if (!isAuthorized(watcher)
                || !dispatcher.admit(this, EventSlice.memoryOf(slice.events()))) {
            return;
        }
        buffer.add(slice.events());
        watcher.moveTo(slice.next());
        long complete = completeRevision(watcher);
        if (buffer.isEmpty() || buffer.firstRevision() <= complete) {
            if (buffer.truncateAfter(complete)) { // other watchers are served before that revision
                watcher.moveTo(ChangePosition.after(complete));
            }
            if (buffer.encodedBytes() == 0
                    || largeRevisions.tryGrow(this, buffer.encodedBytes() + buffer.memoryBytes())) {
                sendBuffer(watcher, complete);
                active = null;
            } else {
                discardRevision(watcher);
            }
        } else if (watcher.acceptsFragments(buffer.firstRevision())) {
            sendFragments(watcher, buffer.firstRevision());
        } else if (buffer.encodeIfLarge()) {
            reserveLargeRevision(watcher);
        }
        var page = catchUp.pageOf(watcher);
        boolean keepsPage =
                page != null && watcher.hasPending() && watcher.next().isBefore(page.end());
        if (!keepsPage) {
            catchUp.release(watcher);
        }
        if (active == null && watcher.hasPending()) {
            (page == null ? current : loaded).add(watcher);
        }
        dispatcher.setAssemblingBytes(this, buffer.memoryBytes());
        if (active != null && !watcher.hasPending()) {
            dispatcher.awaitHistory(this);
        } else {
            schedule();
        }
    }

    /** Returns the last revision that has no unread event for a watcher. */
    private long completeRevision(EtcdWatcher watcher) {
        return watcher.hasPending() ? watcher.next().revision() - 1 : feed.revision();
    }

    /** Returns the last revision that has neither an unread nor a buffered event for a watcher. */
    private long deliveredRevision(EtcdWatcher watcher) {
        long complete = completeRevision(watcher);
        return watcher.equals(active) && !buffer.isEmpty()
                ? Math.min(complete, buffer.firstRevision() - 1)
                : complete;
    }

    private void reserveLargeRevision(EtcdWatcher watcher) {
        if (largeRevisions.isTooLarge(watcher, buffer.firstRevision(), buffer.encodedBytes())) {
            watcher.forceFragments(buffer.firstRevision());
            discardRevision(watcher);
            largeRevisions.release(this);
        } else if (!largeRevisions.tryGrow(this, buffer.encodedBytes())) {
            discardRevision(watcher);
        }
    }

    /** Makes the watcher read the buffer's revision again. */
    private void discardRevision(EtcdWatcher watcher) {
        watcher.moveTo(ChangePosition.startOf(buffer.firstRevision()));
        catchUp.release(watcher);
        buffer.clear();
    }

    private void sendBuffer(EtcdWatcher watcher, long revision) {
        if (buffer.encodedBytes() > 0) {
            sendLargeRevision(watcher, revision);
            return;
        }
        if (!buffer.isEmpty() && watcher.acceptsFragments(buffer.firstRevision())) {
            sendFragments(watcher, revision);
        }
        sendEvents(watcher, buffer.takeAll(), revision, false);
    }

    private void sendLargeRevision(EtcdWatcher watcher, long revision) {
        List<ByteString> events = buffer.takeAllEncoded();
        var field = UnknownFieldSet.Field.newBuilder();
        events.forEach(field::addLengthDelimited);
        watcher.onEventsSent(revision);
        dispatcher.resources.metrics().events().increment(events.size());
        largeRevisions.onSending(this);
        sink.sendEncoded(
                response(watcher.id(), revision)
                        .setUnknownFields(
                                UnknownFieldSet.newBuilder()
                                        .addField(WatchResponse.EVENTS_FIELD_NUMBER, field.build())
                                        .build())
                        .build());
    }

    private void sendFragments(EtcdWatcher watcher, long revision) {
        for (var events = buffer.takeFragment();
                !events.isEmpty();
                events = buffer.takeFragment()) {
            sendEvents(watcher, events, revision, true);
        }
    }

    private void sendEvents(
            EtcdWatcher watcher, List<Event> events, long revision, boolean isFragment) {
        if (!events.isEmpty()) {
            watcher.onEventsSent(events.getLast().getKv().getModRevision());
            dispatcher.resources.metrics().events().increment(events.size());
            send(response(watcher.id(), revision).addAllEvents(events).setFragment(isFragment));
        }
    }

    /** Ends the watcher if its caller has lost the permission. */
    private boolean isAuthorized(EtcdWatcher watcher) {
        try {
            watchers.authorize(watcher);
            return true;
        } catch (RequestDeniedException e) {
            if (e.code() == RequestFailure.Code.UNAUTHENTICATED) {
                demandNewToken(e.getMessage());
            } else {
                end(watcher, reasonOf(e));
            }
        } catch (EtcdException e) {
            if (EtcdError.PERMISSION_DENIED.isCauseOf(e)) {
                end(watcher, EtcdError.cancelReasonOf(e.getStatus()));
            } else {
                demandNewToken(e.getStatus().getDescription());
            }
        }
        return false;
    }

    /** After UNAVAILABLE, clients log in again and resume their watches. */
    private void demandNewToken(@Nullable String reason) {
        for (EtcdWatcher watcher : watchers.all()) {
            long delivered = deliveredRevision(watcher);
            if (watcher.needsProgressToResume(delivered, feed.readableRevision())) {
                send(response(watcher.id(), delivered));
            }
        }
        abort(Status.UNAVAILABLE.withDescription(reason));
    }

    private void end(EtcdWatcher watcher, String reason) {
        remove(watcher);
        send(response(watcher.id(), feed.revision()).setCanceled(true).setCancelReason(reason));
    }

    private void endCompacted(EtcdWatcher watcher, long compactRevision) {
        remove(watcher);
        watchers.keepCompactedId(watcher.id());
        dispatcher.resources.metrics().resyncs().increment();
        send(response(watcher.id(), 0).setCanceled(true).setCompactRevision(compactRevision));
    }

    private void remove(EtcdWatcher watcher) {
        watchers.remove(watcher);
        feed.remove(watcher);
        current.remove(watcher);
        loaded.remove(watcher);
        compacted.remove(watcher);
        catchUp.release(watcher);
        catchUp.wake();
        behind.remove(watcher);
        if (watcher.equals(active)) {
            active = null;
            buffer.clear();
            largeRevisions.release(this);
            dispatcher.setAssemblingBytes(this, 0);
        }
    }

    private WatchResponse.Builder response(long id, long revision) {
        return WatchResponse.newBuilder().setHeader(dispatcher.header(revision)).setWatchId(id);
    }

    private void send(WatchResponse.Builder builder) {
        WatchResponse response = builder.build();
        dispatcher.scheduler.onSending(this, response.getSerializedSize());
        sink.send(response);
        schedule(); // a transport that is still ready does not call onReady()
    }

    void reset() {
        release();
        sink.reset();
    }

    void release() {
        released = true;
        List.copyOf(watchers.all()).forEach(this::remove);
        requests.clear();
        dispatcher.remove(this);
    }
}

package io.flaredb.etcd.watch;

import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.HistoryPage;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.watch.WatchRejectedException;
import io.grpc.Status;
import java.util.ArrayDeque;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Queue;
import java.util.SequencedSet;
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
    private static final String DENIED =
            "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
    private static final String INVALID_TOKEN =
            "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";

    /** A request, and the state of the key space after its arrival. */
    private record QueuedRequest(WatchRequest request, CompletableFuture<KeySpaceState> state) {}

    private final EtcdWatchDispatcher dispatcher;
    private final HistoryFeed feed;
    private final EtcdWatchSink sink;
    private final Runnable wake;
    private final WatcherRegistry watchers;
    private final Queue<QueuedRequest> requests = new ArrayDeque<>(); // the transport bounds it
    private final EventBuffer buffer = new EventBuffer();

    /** The watchers with pending events that have not been found missing from the cache. */
    private final SequencedSet<EtcdWatcher> current = new LinkedHashSet<>();

    /** The watchers that must read the leader's history. */
    private final SequencedSet<EtcdWatcher> behind = new LinkedHashSet<>();

    /** The watcher that owns the buffer, or waits for a page or for memory. */
    private @Nullable EtcdWatcher active;

    /** How many current watchers are served before the next page is read. */
    private int currentQuota;

    private boolean reading;
    private boolean progressRequested;
    private boolean released;

    EtcdWatchStream(EtcdWatchDispatcher dispatcher, CallerIdentity caller, EtcdWatchSink sink) {
        this.dispatcher = dispatcher;
        this.feed = dispatcher.feed();
        this.sink = sink;
        this.wake = dispatcher.loop().coalescing(this::schedule);
        this.watchers = new WatcherRegistry(dispatcher.resources().admission(), caller);
    }

    /** Queues a request. See {@link EtcdWatchSink#onRequestHandled}. */
    public void onRequest(WatchRequest request) {
        dispatcher
                .loop()
                .execute(() ->
                        run(() -> {
                            CompletableFuture<KeySpaceState> state = dispatcher.history().state();
                            requests.add(new QueuedRequest(request, state));
                            schedule();
                        }));
    }

    public void onReady() {
        wake.run();
    }

    /** Ends all watchers without a response. Idempotent. */
    public void close() {
        dispatcher.loop().execute(this::release);
    }

    /** Ends the stream with an error. */
    void fail(Status status) {
        dispatcher
                .loop()
                .execute(() ->
                        run(() -> {
                            release();
                            sink.fail(status);
                        }));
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
            release();
            sink.fail(Status.INTERNAL.withDescription(e.toString()));
        }
    }

    /** Handles at most one request, and delivers at most one slice of events. */
    void serve() {
        if (sink.isReady()) {
            dispatcher.scheduler().onSent(this);
        } else if (dispatcher.scheduler().unsentBytes(this) >= BURST_BYTES
                || dispatcher.resources().budget().isShort()) {
            return;
        }
        if (active == null) {
            handleNextRequest();
            active = nextWatcher();
        }
        if (active != null && !reading) {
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
        if (feed.isBehind(state.getRevision())) {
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
            watcher = watchers.create(request, state, this::onPending);
        } catch (WatcherRegistry.InvalidWatchException e) {
            reject(state, String.valueOf(e.getMessage()));
            return;
        } catch (WatchRejectedException e) {
            reject(state, reasonOf(e.failure()));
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
        send(
                response(NO_WATCH_ID, state.getRevision())
                        .setCreated(true)
                        .setCanceled(true)
                        .setCancelReason(reason));
    }

    private static String reasonOf(RequestFailure failure) {
        return switch (failure.code()) {
            case PERMISSION_DENIED -> DENIED;
            case UNAUTHENTICATED -> INVALID_TOKEN;
            default -> "flaredb: " + failure.message();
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

    /** A lower revision than that of a sent event would make a resuming client repeat events. */
    private void sendRequestedProgress() {
        if (progressRequested
                && !released
                && active == null
                && current.isEmpty()
                && behind.isEmpty()) {
            progressRequested = false;
            if (!watchers.all().isEmpty()) {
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

    private void onPending(EtcdWatcher watcher) {
        if (!watcher.equals(active)) {
            current.add(watcher);
        }
        schedule();
    }

    private @Nullable EtcdWatcher nextWatcher() {
        while (!current.isEmpty() && (currentQuota > 0 || behind.isEmpty())) {
            currentQuota = Math.max(0, currentQuota - 1);
            EtcdWatcher watcher = current.removeFirst();
            if (feed.hasCached(watcher)) {
                return watcher;
            }
            behind.add(watcher);
        }
        currentQuota = current.size();
        return behind.isEmpty() ? null : behind.removeFirst();
    }

    private void advance(EtcdWatcher watcher) {
        if (!watcher.hasPending()) { // the feed was in the middle of the buffer's revision
            deliver(watcher, new EventSlice(List.of(), watcher.next()));
        } else if (feed.hasCached(watcher)) {
            deliver(watcher, feed.readCached(watcher, dispatcher.pageBytes(this)));
        } else {
            reading = true;
            dispatcher.awaitRead(this);
        }
    }

    /** Reads the active watcher's next page from the leader. */
    void readPage(Runnable onFinished) {
        EtcdWatcher watcher = Objects.requireNonNull(active);
        Runnable finish =
                () -> {
                    onFinished.run();
                    reading = false;
                    schedule();
                };
        dispatcher
                .history()
                .page(
                        watcher.pageRequest(dispatcher.pageBytes(this)),
                        page -> {
                            finish.run();
                            run(() -> onPage(watcher, page));
                        },
                        finish);
    }

    private void onPage(EtcdWatcher watcher, HistoryPage page) {
        if (page.getCompacted()) {
            endCompacted(watcher, page.getNextRevision());
        } else {
            deliver(watcher, watcher.sliceOf(page));
            currentQuota = current.size();
        }
    }

    private void deliver(EtcdWatcher watcher, EventSlice slice) {
        if (!isAuthorized(watcher)
                || !dispatcher.admit(this, EventSlice.memoryOf(slice.events()))) {
            return;
        }
        buffer.add(slice.events());
        watcher.moveTo(slice.next());
        long complete = watcher.hasPending() ? watcher.next().revision() - 1 : feed.revision();
        if (buffer.isEmpty() || buffer.firstRevision() <= complete) {
            if (buffer.truncateAfter(complete)) { // other watchers are served before that revision
                watcher.moveTo(ChangePosition.after(complete));
            }
            sendFragments(watcher, complete);
            sendEvents(watcher, buffer.takeAll(), complete, false);
            active = null;
            if (watcher.hasPending()) {
                current.add(watcher);
            }
        } else {
            sendFragments(watcher, buffer.firstRevision());
        }
        dispatcher.setAssemblingBytes(this, buffer.memoryBytes());
        long maxBytes = dispatcher.limits().maxRevisionBytes();
        if (buffer.memoryBytes() > maxBytes && !watcher.acceptsFragments()) {
            end(
                    watcher,
                    "flaredb: the events of revision %d exceed %d bytes; request fragments, or give the node a larger heap"
                            .formatted(buffer.firstRevision(), maxBytes));
        } else if (active != null && !watcher.hasPending()) {
            dispatcher.awaitHistory(this);
        } else {
            schedule();
        }
    }

    private void sendFragments(EtcdWatcher watcher, long revision) {
        if (watcher.acceptsFragments()) {
            for (var events = buffer.takeFragment();
                    !events.isEmpty();
                    events = buffer.takeFragment()) {
                sendEvents(watcher, events, revision, true);
            }
        }
    }

    private void sendEvents(
            EtcdWatcher watcher, List<Event> events, long revision, boolean isFragment) {
        if (!events.isEmpty()) {
            watcher.onEventsSent();
            dispatcher.resources().metrics().events().increment(events.size());
            send(response(watcher.id(), revision).addAllEvents(events).setFragment(isFragment));
        }
    }

    /** Ends the watcher if its caller has lost the permission. */
    private boolean isAuthorized(EtcdWatcher watcher) {
        try {
            watchers.authorize(watcher.range());
            return true;
        } catch (WatchRejectedException e) {
            if (e.failure().code() == RequestFailure.Code.UNAUTHENTICATED) {
                release(); // after UNAVAILABLE, clients resume their watches with a new token
                sink.fail(Status.UNAVAILABLE.withDescription(e.failure().message()));
            } else {
                end(watcher, reasonOf(e.failure()));
            }
            return false;
        }
    }

    private void end(EtcdWatcher watcher, String reason) {
        remove(watcher);
        send(response(watcher.id(), feed.revision()).setCanceled(true).setCancelReason(reason));
    }

    private void endCompacted(EtcdWatcher watcher, long compactRevision) {
        remove(watcher);
        watchers.keepCompactedId(watcher.id());
        dispatcher.resources().metrics().resyncs().increment();
        send(response(watcher.id(), 0).setCanceled(true).setCompactRevision(compactRevision));
    }

    private void remove(EtcdWatcher watcher) {
        watchers.remove(watcher);
        feed.remove(watcher);
        current.remove(watcher);
        behind.remove(watcher);
        if (watcher.equals(active)) {
            active = null;
            var _ = buffer.takeAll();
            dispatcher.setAssemblingBytes(this, 0);
        }
    }

    private WatchResponse.Builder response(long id, long revision) {
        return WatchResponse.newBuilder().setHeader(dispatcher.header(revision)).setWatchId(id);
    }

    private void send(WatchResponse.Builder builder) {
        WatchResponse response = builder.build();
        dispatcher.scheduler().onSending(this, response.getSerializedSize());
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

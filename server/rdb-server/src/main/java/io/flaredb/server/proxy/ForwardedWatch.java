package io.flaredb.server.proxy;

import static io.flaredb.rpc.bytes.ByteStrings.toProto;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.watcher.WatchConsumer;
import io.flaredb.client.watch.WatchCursor;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.WatchEventType;
import io.flaredb.proto.kv.WatchNotification;
import io.flaredb.proto.kv.WatchRequest;
import io.flaredb.proto.kv.WatchResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.watch.WatchHandler;
import io.flaredb.server.watch.WatchSink;
import io.flaredb.server.watch.WatchStream;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Converts the events of one watcher into the responses of a {@code Watch} call. Thread-safe.
 *
 * <p>While the client is not reading, the watch is suspended: it closes its watcher, which frees
 * the buffers of the region streams, and keeps only a cursor.
 */
final class ForwardedWatch implements WatchStream {
    private static final Duration START_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration RESUME_TIMEOUT = Duration.ofSeconds(ResumeTimeout.MAX_SECONDS);
    private static final long TICK_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** After this many ticks without a response, the watch sends its cursor or is suspended. */
    private static final int IDLE_TICKS = 2;

    /** A response ends with the event that reaches this size. */
    private static final int RESPONSE_BYTES = 256 * 1024;

    /** The limit on the number of watches bounds the memory of smaller responses. */
    private static final int LARGE_RESPONSE_BYTES = 8 * 1024;

    private final WatchProxy proxy;
    private final CallerIdentity caller;
    private final WatchSink<WatchResponse> call;

    // The following fields are guarded by this.
    private final WatchResponse.Builder response = WatchResponse.newBuilder();
    private KeyRange range = KeyRange.ALL; // set by start()
    private int responseBytes;
    private @Nullable Upstream upstream; // null while suspended
    private @Nullable WatchCursor cursor; // after the last event; null until the first response
    private @Nullable RequestFailure unsentFailure; // waits until the client has read everything
    private int idleTicks;
    private boolean ended;

    ForwardedWatch(WatchProxy proxy, CallerIdentity caller, WatchSink<WatchResponse> call) {
        this.proxy = proxy;
        this.caller = caller;
        this.call = call;
    }

    CallerIdentity caller() {
        return caller;
    }

    synchronized void start(WatchRequest request) {
        try {
            range = WatchHandler.rangeOf(request.getStartKey(), request.getEndKey());
            RequestFailure denial = proxy.findDenial(caller, range);
            if (denial != null) {
                fail(denial);
                return;
            }
            WatchCursor from =
                    request.getCursor().isEmpty() ? null : WatchCursor.parse(request.getCursor());
            if (!ended) {
                WatchOptions options =
                        request.getInitialState()
                                ? WatchOptions.DEFAULT.withInitialState()
                                : WatchOptions.DEFAULT;
                startUpstream(from == null ? options : options.from(from));
                proxy.timer.after(TICK_NANOS, this::tick);
            }
        } catch (InvalidRequestException | IllegalArgumentException e) {
            fail(proxy.classifier.apply(e));
        }
    }

    private void startUpstream(WatchOptions options) {
        Upstream started = new Upstream(options);
        upstream = started;
        Duration timeout = options.cursor() == null ? START_TIMEOUT : RESUME_TIMEOUT;
        var established = started.watcher.start(Deadline.after(timeout, () -> started.closed));
        Futures.whenEnded(
                established,
                error -> {
                    if (error != null) {
                        started.onError(error);
                    }
                });
    }

    private void closeUpstream() {
        Upstream closing = upstream;
        upstream = null;
        if (closing != null) {
            closing.closed = true;
            closing.watcher.close();
        }
    }

    private synchronized void tick() {
        if (ended || proxy.timer.isClosed()) {
            return;
        }
        // The client would abandon a silent call, so a watch that is resuming repeats its cursor.
        WatchCursor known = cursor == null && upstream != null ? upstream.resumingFrom : cursor;
        if (upstream != null
                && upstream.disconnection != null
                && upstream.timeout.tick(proxy.resumedWatches())) {
            fail(proxy.classifier.apply(new UnavailableException(upstream.disconnection)));
        } else if (known != null && ++idleTicks >= IDLE_TICKS) {
            cursor = known;
            if (call.isReady()) {
                onReady(); // gRPC's own notification may still be queued
                send();
            } else {
                closeUpstream();
            }
        }
        proxy.timer.after(TICK_NANOS, this::tick);
    }

    /** Sends the collected events, if any, with the cursor. */
    private void send() {
        if (ended) {
            return;
        }
        WatchResponse next = response.setCursor(Objects.requireNonNull(cursor).toString()).build();
        response.clear();
        responseBytes = 0;
        idleTicks = 0;
        call.send(next);
        int bytes = next.getSerializedSize();
        if (bytes >= LARGE_RESPONSE_BYTES && !call.isReady() && !proxy.onUnsent(this, bytes)) {
            closeUpstream();
        }
    }

    @Override
    public synchronized void onReady() {
        if (ended || !call.isReady()) {
            return;
        }
        proxy.onSent(this);
        if (unsentFailure != null) {
            fail(unsentFailure);
        } else if (upstream != null) {
            upstream.watcher.resume();
        } else if (cursor != null) {
            startUpstream(WatchOptions.DEFAULT.from(cursor));
        }
    }

    /** Ends the call with a status, after the client has read the responses that were sent. */
    synchronized void fail(RequestFailure failure) {
        if (ended) {
            return;
        }
        if (cursor == null || call.isReady()) {
            cancel();
            call.fail(failure);
        } else {
            closeUpstream();
            unsentFailure = failure;
        }
    }

    synchronized void reset() {
        if (!ended) {
            cancel();
            call.reset();
        }
    }

    @Override
    public synchronized void cancel() {
        ended = true;
        closeUpstream();
        proxy.release(this);
    }

    private static WatchNotification toMessage(WatchEvent event) {
        WatchNotification.Builder message = WatchNotification.newBuilder();
        if (event instanceof WatchEvent.Change change) {
            message.setKey(toProto(change.key())).setVersion(change.version());
        }
        WatchEventType type =
                switch (event) {
                    case WatchEvent.Put put -> {
                        message.setValue(toProto(put.value())).setInitial(put.initial());
                        yield WatchEventType.WATCH_EVENT_TYPE_PUT;
                    }
                    case WatchEvent.Delete _ -> WatchEventType.WATCH_EVENT_TYPE_DELETE;
                    case WatchEvent.Expire _ -> WatchEventType.WATCH_EVENT_TYPE_EXPIRE;
                    case WatchEvent.Resync resync -> {
                        message.setKey(toProto(resync.range().startInclusive()))
                                .setEndKey(toProto(resync.range().endExclusive()));
                        yield WatchEventType.WATCH_EVENT_TYPE_RESYNC;
                    }
                    case WatchEvent.Synced _ -> WatchEventType.WATCH_EVENT_TYPE_SYNCED;
                };
        return message.setType(type).setCursor(event.cursor().toString()).build();
    }

    /** One run of the watcher. Its callbacks have no effect after it has been closed. */
    private final class Upstream implements WatchConsumer {
        private final WatchConsumer.Source watcher;
        private @Nullable String disconnection; // the reason, while a region is unreachable
        private ResumeTimeout timeout = new ResumeTimeout(proxy.resumedWatches());
        private @Nullable WatchCursor resumingFrom; // null once the watcher is established
        private volatile boolean closed;

        Upstream(WatchOptions options) {
            this.resumingFrom = options.cursor();
            this.disconnection =
                    resumingFrom == null
                            ? null
                            : "the leaders of the regions have not accepted the watch; resume on another node";
            this.watcher = proxy.cluster.newWatcher(range, options, KvProxy.userOf(caller), this);
        }

        @Override
        public boolean isReady() {
            return call.isReady();
        }

        @Override
        public void onEvent(WatchEvent event) {
            WatchNotification message = toMessage(event);
            synchronized (ForwardedWatch.this) {
                if (upstream == this) {
                    cursor = event.cursor();
                    response.addEvents(message);
                    responseBytes += message.getSerializedSize();
                    if (responseBytes >= RESPONSE_BYTES) {
                        send();
                    }
                }
            }
        }

        @Override
        public void onProgress(WatchCursor reached) {
            synchronized (ForwardedWatch.this) {
                if (upstream == this) {
                    if (resumingFrom != null) {
                        resumingFrom = null;
                        onReconnected();
                    }
                    boolean isFirst = cursor == null;
                    cursor = reached;
                    if (isFirst || responseBytes > 0) {
                        send();
                    }
                }
            }
        }

        @Override
        public void onDisconnected(FlareDbException cause) {
            synchronized (ForwardedWatch.this) {
                disconnection = cause.getMessage();
                timeout = new ResumeTimeout(proxy.resumedWatches());
            }
        }

        @Override
        public void onReconnected() {
            synchronized (ForwardedWatch.this) {
                disconnection = null;
                proxy.onResumed();
            }
        }

        @Override
        public void onError(Throwable error) {
            synchronized (ForwardedWatch.this) {
                if (upstream == this) {
                    fail(proxy.classifier.apply(error));
                }
            }
        }
    }
}

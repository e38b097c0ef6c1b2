package io.flaredb.server.watch;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.util.concurrent.Uninterruptibles;
import io.flaredb.proto.kv.RegionEvent;
import io.flaredb.proto.kv.WatchPosition;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.StoreNode;
import io.flaredb.server.request.RequestFailure;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;

/** An in-process watch that is ready only after the test has taken its last response. */
final class RecordingWatch implements WatchSink<WatchRegionResponse>, AutoCloseable {
    private final BlockingQueue<WatchRegionResponse> unread = new LinkedBlockingQueue<>();
    private final CompletableFuture<String> ending = new CompletableFuture<>();
    private final WatchStream stream;
    private volatile boolean buffering;
    private final AtomicReference<Runnable> task = new AtomicReference<>(() -> {});

    RecordingWatch(StoreNode node, WatchRegionRequest.Builder request, CallerIdentity caller) {
        stream = node.watches().open(request.build(), caller, this);
    }

    /** Makes the transport accept any number of responses. */
    RecordingWatch buffering() {
        buffering = true;
        stream.onReady();
        return this;
    }

    WatchRegionResponse next() {
        try {
            WatchRegionResponse response = unread.poll(30, SECONDS);
            stream.onReady();
            return Objects.requireNonNull(response, () -> "no response; " + ending);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Skips responses until one matches. */
    WatchRegionResponse next(Predicate<WatchRegionResponse> condition) {
        WatchRegionResponse response;
        do {
            response = next();
        } while (!condition.test(response));
        return response;
    }

    /** Reads the confirmation, and returns its position. */
    WatchPosition established() {
        WatchRegionResponse first = next();
        assertThat(first.hasPosition()).as("%s", first).isTrue();
        assertThat(first.getEventsList()).isEmpty();
        return first.getPosition();
    }

    /** Reads responses until they contain at least {@code count} events. */
    List<RegionEvent> events(int count) {
        List<RegionEvent> events = new ArrayList<>();
        while (events.size() < count) {
            WatchRegionResponse response = next();
            assertThat(response.hasPosition()).as("%s", response).isTrue();
            events.addAll(response.getEventsList());
        }
        return events;
    }

    /** Runs a task on the dispatcher's thread, which serves no stream meanwhile. */
    void onDispatcher(Runnable action) {
        task.set(action);
        stream.onReady();
    }

    int unreadCount() {
        return unread.size();
    }

    /**
     * Waits for the end of the stream: "complete", "reset", or the code and message of a failure.
     */
    String ending() {
        try {
            return Uninterruptibles.getUninterruptibly(ending, 30, SECONDS);
        } catch (Exception e) {
            throw new AssertionError("the stream has not ended", e);
        }
    }

    @Override
    public boolean isReady() {
        task.getAndSet(() -> {}).run();
        return buffering || unread.isEmpty();
    }

    @Override
    public void send(WatchRegionResponse response) {
        unread.add(response);
    }

    @Override
    public void complete() {
        ending.complete("complete");
    }

    @Override
    public void fail(RequestFailure failure) {
        ending.complete(failure.code() + ": " + failure.message());
    }

    @Override
    public void reset() {
        ending.complete("reset");
    }

    @Override
    public void close() {
        stream.cancel();
    }
}

package io.flaredb.etcd.watch;

import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.service.KeySpaceClient;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.watch.WatchLoop;
import io.flaredb.server.watch.WatchResources;
import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.SequencedMap;
import java.util.SequencedSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Schedules the watch streams of one key space in round-robin order, within the store's budget for
 * unsent events.
 *
 * <p>As for native watches, responses are small and stalled streams are reset while half of the
 * budget is in use, and large events wait while all of it is. Public methods are thread-safe.
 */
public final class EtcdWatchDispatcher implements AutoCloseable {
    private static final int SMALL_PAGE_BYTES = 2 * 1024;
    private static final int MAX_CONCURRENT_READS = 4;
    private static final int STREAMS_PER_ROUND = 1_024;
    private static final long TICK_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(1);

    private final KeySpaceClient keySpace;
    private final WatchResources resources;
    private final EtcdWatchLimits limits;
    private final WatchLoop loop = new WatchLoop(this::runRound);
    private final HistoryClient history;
    private final HistoryFeed feed;

    private final Set<EtcdWatchStream> streams = new HashSet<>();
    private final SequencedSet<EtcdWatchStream> runnable = new LinkedHashSet<>();
    private final SequencedSet<EtcdWatchStream> waitingForHistory = new LinkedHashSet<>();
    private final SequencedSet<EtcdWatchStream> waitingForMemory = new LinkedHashSet<>();
    private final SequencedSet<EtcdWatchStream> waitingForRead = new LinkedHashSet<>();

    /** The streams with unsent responses and the time of their first one, the oldest first. */
    private final SequencedMap<EtcdWatchStream, Long> sending = new LinkedHashMap<>();

    /** The streams that hold a part of a revision and its size, the oldest first. */
    private final SequencedMap<EtcdWatchStream, Long> assembling = new LinkedHashMap<>();

    private long assemblingBytes;
    private int reads;
    private long intervalStartNanos = System.nanoTime();

    public EtcdWatchDispatcher(
            KeySpaceClient keySpace, WatchResources resources, EtcdWatchLimits limits) {
        this.keySpace = keySpace;
        this.resources = resources;
        this.limits = limits;
        this.history = new HistoryClient(keySpace, loop, this::onHistoryRead);
        this.feed = new HistoryFeed(history, limits, this::onHistoryRead);
    }

    /** Opens a stream without watchers. The caller must close it. */
    public EtcdWatchStream open(CallerIdentity caller, EtcdWatchSink sink) {
        EtcdWatchStream stream = new EtcdWatchStream(this, caller, sink);
        loop.execute(() -> streams.add(stream));
        return stream;
    }

    ResponseHeader header(long revision) {
        return keySpace.header(revision);
    }

    WatchResources resources() {
        return resources;
    }

    EtcdWatchLimits limits() {
        return limits;
    }

    WatchLoop loop() {
        return loop;
    }

    HistoryClient history() {
        return history;
    }

    HistoryFeed feed() {
        return feed;
    }

    private long runRound() {
        long now = System.nanoTime();
        resetStalledStreams(now);
        if (now - intervalStartNanos >= limits.progressInterval().toNanos()) {
            intervalStartNanos = now;
            List.copyOf(streams).forEach(stream -> stream.run(stream::endInterval));
        }
        for (int i = 0; i < STREAMS_PER_ROUND; i++) {
            if (reads < MAX_CONCURRENT_READS && !waitingForRead.isEmpty()) {
                reads++;
                waitingForRead.removeFirst().readPage(() -> reads--);
                continue;
            }
            EtcdWatchStream next = nextStream();
            if (next == null) {
                return streams.isEmpty() ? Long.MAX_VALUE : TICK_NANOS;
            }
            next.run(next::serve);
        }
        return 0;
    }

    private @Nullable EtcdWatchStream nextStream() {
        if (!waitingForMemory.isEmpty()) {
            if (resources.budget().hasCapacity()) {
                return waitingForMemory.removeFirst();
            }
            EtcdWatchStream exempt = exemptStream();
            if (exempt != null && waitingForMemory.remove(exempt)) {
                return exempt;
            }
        }
        return runnable.isEmpty() ? null : runnable.removeFirst();
    }

    /** If incomplete revisions fill the budget, the oldest may exceed it to avoid a deadlock. */
    private @Nullable EtcdWatchStream exemptStream() {
        return !assembling.isEmpty()
                        && resources.budget().usedBytes() - assemblingBytes
                                < resources.limits().maxUnsentBytes()
                ? assembling.firstEntry().getKey()
                : null;
    }

    private void resetStalledStreams(long now) {
        while (!sending.isEmpty()
                && resources.budget().isShort()
                && now - sending.firstEntry().getValue()
                        >= resources.limits().stallTimeout().toNanos()) {
            resources.metrics().resets().increment();
            sending.firstEntry().getKey().reset();
        }
    }

    void schedule(EtcdWatchStream stream) {
        if (!waitingForMemory.contains(stream)) {
            runnable.add(stream);
        }
    }

    /** Schedules a stream after the feed's next page or the next state read. */
    void awaitHistory(EtcdWatchStream stream) {
        waitingForHistory.add(stream);
    }

    private void onHistoryRead() {
        while (!waitingForHistory.isEmpty()) {
            schedule(waitingForHistory.removeFirst());
        }
    }

    /** Calls {@link EtcdWatchStream#readPage} once the limit on concurrent reads allows it. */
    void awaitRead(EtcdWatchStream stream) {
        waitingForRead.add(stream);
    }

    int pageBytes(EtcdWatchStream stream) {
        return resources.budget().isShort() && !assembling.containsKey(stream)
                ? Math.min(SMALL_PAGE_BYTES, limits.pageBytes())
                : limits.pageBytes();
    }

    /** Returns whether a stream may take events. If not, it is scheduled when it may. */
    boolean admit(EtcdWatchStream stream, long sizeBytes) {
        if (resources.budget().hasCapacity()
                || (assembling.containsKey(stream)
                        ? stream.equals(exemptStream())
                        : sizeBytes <= 2 * SMALL_PAGE_BYTES)) {
            return true;
        }
        runnable.remove(stream);
        waitingForMemory.add(stream);
        return false;
    }

    void setAssemblingBytes(EtcdWatchStream stream, long sizeBytes) {
        Long before =
                sizeBytes == 0 ? assembling.remove(stream) : assembling.put(stream, sizeBytes);
        long growthBytes = sizeBytes - (before == null ? 0 : before);
        assemblingBytes += growthBytes;
        resources.budget().add(growthBytes);
    }

    void onSending(EtcdWatchStream stream, long sizeBytes) {
        sending.putIfAbsent(stream, System.nanoTime());
        resources.budget().add(sizeBytes);
    }

    void onSent(EtcdWatchStream stream, long sizeBytes) {
        sending.remove(stream);
        resources.budget().add(-sizeBytes);
    }

    void remove(EtcdWatchStream stream) {
        for (var each :
                List.of(streams, runnable, waitingForHistory, waitingForMemory, waitingForRead)) {
            each.remove(stream);
        }
    }

    /** Releases the remaining watchers and stops the thread. Close the transports first. */
    @Override
    public void close() {
        CompletableFuture<Boolean> released = new CompletableFuture<>();
        loop.execute(() -> {
            List.copyOf(streams).forEach(EtcdWatchStream::release);
            released.complete(true);
        });
        released.completeOnTimeout(false, STOP_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS).join();
        loop.close(STOP_TIMEOUT);
    }
}

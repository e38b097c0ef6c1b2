package io.flaredb.etcd.watch;

import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.HistoryPage;
import io.flaredb.etcd.proto.HistoryRequest;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.etcd.service.KeySpaceAccess;
import io.flaredb.etcd.service.KeySpaceClient;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.server.watch.CatchUpReader;
import io.flaredb.server.watch.SharedPage;
import io.flaredb.server.watch.StreamScheduler;
import io.flaredb.server.watch.WatchLoop;
import io.flaredb.server.watch.WatchResources;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.SequencedMap;
import java.util.SequencedSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Schedules the watch streams of one key space in round-robin order, within the store's budget for
 * unsent events.
 *
 * <p>A {@link StreamScheduler} applies the budget, as for native watches. Incomplete revisions
 * count against it too, except for their part in the {@link LargeRevisionMemory}. Public methods
 * are thread-safe.
 */
public final class EtcdWatchDispatcher implements AutoCloseable {

    private static final long TICK_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(1);

    private final KeySpaceClient keySpace;
    final WatchResources resources;
    private final MemoryBudget.Reservation assemblyMemory;
    final EtcdWatchLimits limits;
    final WatchLoop loop;
    final HistoryClient history;
    final HistoryFeed feed;
    final StreamScheduler<EtcdWatchStream> scheduler;

    private final Set<EtcdWatchStream> streams = new LinkedHashSet<>();

    private final SequencedSet<EtcdWatchStream> waitingForHistory = new LinkedHashSet<>();

    final CatchUpReader<EtcdWatcher, ChangePosition, Event> catchUp;
    final LargeRevisionMemory largeRevisions;

    /** The streams that hold a part of a revision and its size, the oldest first. */
    private final SequencedMap<EtcdWatchStream, Long> assembling = new LinkedHashMap<>();

    private long intervalStartNanos;

    /**
     * @param hasLostQuorum whether to read a replica instead of the leader. It must not block.
     */
    public EtcdWatchDispatcher(
            KeySpaceClient keySpace,
            WatchResources resources,
            EtcdWatchLimits limits,
            BooleanSupplier hasLostQuorum) {
        this.keySpace = keySpace;
        this.resources = resources;
        this.assemblyMemory = resources.budget().newReservation("");
        this.limits = limits;
        this.loop = new WatchLoop(resources.scheduler(), this::runRound);
        this.intervalStartNanos = keySpace.scheduler().nanoTime();
        this.scheduler = new StreamScheduler<>(resources);
        this.catchUp = new CatchUpReader<>(resources, this::load);
        this.largeRevisions =
                new LargeRevisionMemory(limits.maxRevisionBytes(), resources, this::schedule);
        this.history = new HistoryClient(keySpace, hasLostQuorum, loop, this::onHistoryRead);
        this.feed = new HistoryFeed(history, limits, this::onHistoryRead);
    }

    public EtcdRequestLimits requestLimits() {
        return keySpace.limits();
    }

    public int watcherCount() {
        return feed.watcherCount();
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

    KeySpaceAccess access() {
        return keySpace.access();
    }

    private long runRound() {
        long now = keySpace.scheduler().nanoTime();
        scheduler.resetStalled(EtcdWatchStream::reset);
        largeRevisions.resetStalled();
        largeRevisions.retryBlocked();
        if (now - intervalStartNanos >= limits.progressInterval().toNanos()) {
            intervalStartNanos = now;
            List.copyOf(streams).forEach(stream -> stream.run(stream::endInterval));
        }
        for (int i = 0; i < StreamScheduler.STREAMS_PER_ROUND; i++) {

            EtcdWatchStream next = nextStream();
            if (next == null) {
                catchUp.startNext();
                return streams.isEmpty() ? Long.MAX_VALUE : TICK_NANOS;
            }
            next.run(next::serve);
        }
        catchUp.startNext();
        return 0;
    }

    private @Nullable EtcdWatchStream nextStream() {
        EtcdWatchStream exempt = assemblyMemory.hasCapacity() ? null : exemptStream();
        return exempt != null && scheduler.cancelWait(exempt) ? exempt : scheduler.next();
    }

    /** If incomplete revisions fill the budget, the oldest may exceed it to avoid a deadlock. */
    private @Nullable EtcdWatchStream exemptStream() {
        return !assembling.isEmpty()
                        && resources.budget().usedBytes() - assemblyMemory.sizeBytes()
                                < resources.limits().maxUnsentBytes()
                ? assembling.firstEntry().getKey()
                : null;
    }

    void schedule(EtcdWatchStream stream) {
        if (!scheduler.isWaitingForMemory(stream)) {
            scheduler.schedule(stream);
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

    private void load(CatchUpReader<EtcdWatcher, ChangePosition, Event>.Read read) {
        ChangePosition from = read.first().backlog().from();
        ChangePosition until = read.until();
        var request =
                HistoryRequest.newBuilder()
                        .setFromRevision(from.revision())
                        .setFromOrdinal(from.ordinal())
                        .setUntilRevision(until.revision())
                        .setUntilOrdinal(until.ordinal())
                        .setPrevKv(read.first().readsPrevious())
                        .setMaxBytes(limits.pageBytes())
                        .setVersionBase(read.first().versionBase());
        for (KeyRange range : read.filter().ranges()) {
            request.addSpansBuilder()
                    .setStart(ByteStrings.toProto(range.startInclusive()))
                    .setEnd(ByteStrings.toProto(range.endExclusive()));
        }
        history.page(request.build(), page -> onLoaded(read, page), read::fail);
    }

    private static void onLoaded(
            CatchUpReader<EtcdWatcher, ChangePosition, Event>.Read read, HistoryPage page) {
        if (!page.getCompacted()) {
            var items = EventSlice.itemsOf(page);
            read.complete(
                    new SharedPage<>(
                            items,
                            EventSlice.nextOf(page),
                            items.stream().mapToLong(EventSlice::memoryOfItem).sum()),
                    _ -> true);
            return;
        }
        read.fail();
        for (EtcdWatcher watcher : read.watchers()) {
            if (watcher.next().revision() < page.getReadableRevision()) {
                watcher.stream()
                        .run(() -> watcher.stream().onCompacted(watcher, page.getNextRevision()));
            }
        }
    }

    int pageBytes(EtcdWatchStream stream) {
        return assembling.containsKey(stream)
                ? limits.pageBytes()
                : scheduler.responseBytes(limits.pageBytes());
    }

    /** Returns whether a stream may take events. If not, it is scheduled when it may. */
    boolean admit(EtcdWatchStream stream, long sizeBytes) {
        if (assemblyMemory.hasCapacity()
                || (assembling.containsKey(stream)
                        ? stream.equals(exemptStream())
                        : sizeBytes <= 2 * StreamScheduler.SMALL_RESPONSE_BYTES)) {
            return true;
        }
        scheduler.awaitMemory(stream);
        return false;
    }

    void setAssemblingBytes(EtcdWatchStream stream, long sizeBytes) {
        Long before =
                sizeBytes == 0 ? assembling.remove(stream) : assembling.put(stream, sizeBytes);
        long growthBytes = sizeBytes - (before == null ? 0 : before);

        assemblyMemory.add(growthBytes);
    }

    void remove(EtcdWatchStream stream) {
        scheduler.remove(stream);
        largeRevisions.release(stream);
        streams.remove(stream);
        waitingForHistory.remove(stream);
    }

    /** Releases the remaining watchers and stops the thread. Close the transports first. */
    @Override
    public void close() {
        CompletableFuture<Boolean> released = new CompletableFuture<>();
        loop.execute(() -> {
            List.copyOf(streams).forEach(EtcdWatchStream::release);
            released.complete(true);
        });
        keySpace.scheduler().completeOnTimeout(released, false, STOP_TIMEOUT).join();
        loop.close(STOP_TIMEOUT);
    }
}

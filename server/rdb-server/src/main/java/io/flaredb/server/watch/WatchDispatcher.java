package io.flaredb.server.watch;

import com.google.common.util.concurrent.Uninterruptibles;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.WatchPosition;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.time.CoalescingTrigger;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.history.HistoryEvent;
import io.flaredb.server.history.HistoryPage;
import io.flaredb.server.history.HistoryPosition;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.request.RequestFailure;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Sends the responses of all watches of a store, in round-robin order and within a memory budget.
 *
 * <p>A stream has at most one unsent response. A {@link StreamScheduler} applies the budget. Small
 * events never wait for another stream. All state is confined to the {@link WatchLoop}.
 */
final class WatchDispatcher {
    private static final int RESPONSE_BYTES = 256 * 1024;

    private static final int MAX_CONCURRENT_SCANS = 4;
    private static final int HISTORY_PAGE_BYTES = 1 << 20;

    private static final long MAX_TICK_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    private static final int INFREQUENT_PROGRESS_FACTOR = 10;

    /** How long a shutdown waits for clients to read their last events. */
    private static final Duration SHUTDOWN_GRACE = Duration.ofSeconds(1);

    /**
     * A validated request.
     *
     * @param scanKey where the initial state continues, or null if there is none to read
     * @param position where the changes continue, or null to start at the end of the history
     * @param infrequentProgress whether the progress interval is extended
     * @param sync whether a response must report that the watch has caught up
     */
    record Subscription(
            CallerIdentity caller,
            KeyRange range,
            @Nullable Bytes scanKey,
            @Nullable WatchPosition position,
            boolean infrequentProgress,
            boolean sync) {}

    private final WatchPageReader pages;
    private final WatchAdmission admission;
    private final WatchLimits limits;
    private final WatchMetrics metrics;
    private final MemoryBudget.Reservation pageMemory;
    private final StreamScheduler<Stream> scheduler;
    private final TaskScheduler clock;
    private final WatchLoop loop;
    private final CountDownLatch drained = new CountDownLatch(1);

    private final Map<LeaderTenure, RegionWatchers> regions = new LinkedHashMap<>();
    private final SequencedSet<Stream> streams = new LinkedHashSet<>();

    private final SequencedSet<Stream> waitingForScan = new LinkedHashSet<>();
    private final CatchUpReader<Stream, HistoryPosition, HistoryEvent> catchUp;

    private int scans;

    private long lastTickNanos;

    private boolean closing;

    WatchDispatcher(WatchPageReader pages, WatchResources resources) {
        this.pages = pages;
        this.clock = resources.scheduler();
        this.loop = new WatchLoop(clock, this::runRound);
        this.lastTickNanos = clock.nanoTime();
        this.admission = resources.admission();
        this.limits = resources.limits();
        this.metrics = resources.metrics();
        this.pageMemory = resources.budget().newReservation("");
        this.scheduler = new StreamScheduler<>(resources);
        this.catchUp = new CatchUpReader<>(resources, this::load);
    }

    /**
     * Serves an admitted watch, and releases its admission when it ends. Any thread.
     *
     * @param readable completes when the leader records changes and has applied all earlier writes
     * @param committed completes when it has also applied the earlier commits; null without a sync
     */
    WatchStream open(
            Subscription subscription,
            LeaderTenure tenure,
            CompletableFuture<?> readable,
            @Nullable CompletableFuture<?> committed,
            WatchSink<WatchRegionResponse> sink) {
        Stream stream = new Stream(subscription, sink);
        loop.execute(() -> streams.add(stream));
        readable.whenCompleteAsync(
                (_, failure) -> stream.run(() -> stream.establish(tenure, failure, committed)),
                loop);
        return stream;
    }

    private long runRound() {
        long tickNanos = Math.min(MAX_TICK_NANOS, limits.progressInterval().toNanos() / 4);
        if (clock.nanoTime() - lastTickNanos >= tickNanos) {
            tick();
        }
        for (int i = 0; i < StreamScheduler.STREAMS_PER_ROUND; i++) {
            Stream next = nextStream();
            if (next == null) {
                catchUp.startNext();
                regions.values().forEach(RegionWatchers::clearEncoded);
                if (closing && streams.isEmpty()) {
                    drained.countDown();
                }
                return streams.isEmpty() ? Long.MAX_VALUE : tickNanos;
            }
            next.run(next::serve);
        }
        catchUp.startNext();
        return 0;
    }

    private void load(CatchUpReader<Stream, HistoryPosition, HistoryEvent>.Read read) {
        var first = read.first().backlog();
        pages.read(
                        read.first().history().peer(),
                        new CatchUpReader.Backlog<>(first.range(), first.from(), read.until()),
                        read.filter(),
                        HISTORY_PAGE_BYTES)
                .whenCompleteAsync(
                        (page, error) -> {
                            if (error == null && page.isPresent()) {
                                read.complete(
                                        share(page.get()),
                                        each ->
                                                each.equals(read.first())
                                                        || !each.hasGap(page.get().hasGap()));
                            } else {
                                read.fail();
                                read.watchers()
                                        .forEach(each ->
                                                each.onLoadFailed(
                                                        error, each.equals(read.first())));
                            }
                        },
                        loop);
    }

    private static SharedPage<HistoryPosition, HistoryEvent> share(HistoryPage page) {
        return new SharedPage<>(
                page.events().stream()
                        .map(event -> new SharedPage.Item<>(event.before(), event.key(), event))
                        .toList(),
                page.end(),
                page.sizeBytes());
    }

    private @Nullable Stream nextStream() {

        if (!waitingForScan.isEmpty() && canScan()) {
            return waitingForScan.removeFirst();
        }

        return scheduler.next();
    }

    private boolean canScan() {
        return scans < MAX_CONCURRENT_SCANS && pageMemory.hasCapacity();
    }

    private int responseBytes() {
        return scheduler.responseBytes(RESPONSE_BYTES);
    }

    private void tick() {
        long now = clock.nanoTime();
        long elapsedNanos = now - lastTickNanos;
        lastTickNanos = now;
        for (RegionWatchers region : regions.values()) {
            region.clearEncoded();
            redirectIfEnded(region);
        }
        scheduler.resetStalled(Stream::reset);
        long progressNanos = limits.progressInterval().toNanos();
        long idleNanos = progressNanos - progressNanos / 8;
        Predicate<Stream> isIdle =
                stream ->
                        now - stream.lastSentNanos
                                >= (stream.subscription.infrequentProgress()
                                        ? idleNanos * INFREQUENT_PROGRESS_FACTOR
                                        : idleNanos);
        for (Stream stream :
                ProgressSweep.next(streams, (double) elapsedNanos / progressNanos, isIdle)) {
            stream.progressDue = true;
            scheduler.schedule(stream);
        }
    }

    private void redirectIfEnded(RegionWatchers region) {
        if (!region.tenure().isCurrent()) {
            RegionException error = region.tenure().endedError();
            region.dispatch();
            for (Stream stream : streams) {
                if (stream.watcher != null && stream.watcher.region() == region) {
                    stream.redirect(error);
                }
            }
        }
    }

    private RegionWatchers watchersOf(LeaderTenure tenure) {
        tenure.checkIsCurrent();
        RegionWatchers region = regions.get(tenure);
        if (region == null) {
            region = new RegionWatchers(tenure);
            regions.put(tenure, region);
            region.peer().history().setListener(new CoalescingTrigger(loop, region::dispatch));
        }
        region.dispatch();
        return region;
    }

    /**
     * Sends the remaining changes, ends all streams with a region error and stops the thread. Any
     * other thread.
     */
    void close() {
        if (loop.isStarted() && drained.getCount() > 0) {
            loop.execute(() -> {
                closing = true;
                regions.values().forEach(RegionWatchers::dispatch);
                streams.forEach(stream -> stream.redirect(shuttingDown()));
            });
            awaitDrained();
            loop.execute(() -> List.copyOf(streams).forEach(Stream::reset));
            awaitDrained();
        }
        loop.close(SHUTDOWN_GRACE);
    }

    static RegionException shuttingDown() {
        return RegionErrors.serverIsBusy(RejectionReason.SHUTTING_DOWN);
    }

    private void awaitDrained() {
        var _ = Uninterruptibles.awaitUninterruptibly(drained, SHUTDOWN_GRACE);
    }

    /** The flow control and the life cycle of one watch. */
    private final class Stream implements WatchStream, CatchUpReader.Subscriber<HistoryPosition> {
        private final Subscription subscription;
        private final WatchSink<WatchRegionResponse> sink;
        private final Runnable wake = new CoalescingTrigger(loop, this::schedule);
        private final Runnable cancel = new CoalescingTrigger(loop, this::release);
        private @Nullable Watcher watcher; // null until the watch is established

        /** Ends the stream once the client has the changes that this replica has cached. */
        private @Nullable RegionException redirect;

        /** Ends the stream without further events. */
        private @Nullable Throwable failure;

        /** Null unless the stream must still report that it has reached this position. */
        private @Nullable HistoryPosition syncPosition;

        private long lastSentNanos = clock.nanoTime();

        private long pageBytes;
        private boolean confirmed;
        private boolean progressDue;
        private boolean released;

        Stream(Subscription subscription, WatchSink<WatchRegionResponse> sink) {
            this.subscription = subscription;
            this.sink = sink;
        }

        @Override
        public void onReady() {
            wake.run();
        }

        @Override
        public void cancel() {
            cancel.run();
        }

        private void schedule() {
            if (!released) {
                scheduler.schedule(this);
            }
        }

        /** Runs a step. An exception ends this stream and no other. */
        void run(Runnable step) {
            try {
                if (!released) {
                    step.run();
                }
            } catch (RuntimeException | Error e) {
                if (failure == null && !released) {
                    failure = e;
                    schedule();
                } else {
                    reset();
                }
            }
        }

        void establish(
                LeaderTenure tenure,
                @Nullable Throwable notReadable,
                @Nullable CompletableFuture<?> committed) {
            schedule();
            if (notReadable != null || closing) {
                failure = notReadable == null ? shuttingDown() : notReadable;
                return;
            }
            // A restore that closes the region later changes the version base, which ends the
            // watch.
            tenure.peer().checkNotRestoring();
            RegionWatchers region = watchersOf(tenure);
            watcher =
                    new Watcher(
                            region, subscription.range(), subscription.scanKey(), this::schedule);
            region.add(watcher);
            if (subscription.position() != null) {
                watcher.resumeAt(subscription.position(), pages.logEnd(region.peer()));
            }
            if (committed != null) {
                committed.whenCompleteAsync(
                        (_, error) -> run(() -> startSync(region, error)), loop);
            }
        }

        /** After an error, the client receives the pending events and opens another stream. */
        private void startSync(RegionWatchers region, @Nullable Throwable error) {
            if (error == null) {
                syncPosition = pages.appliedEnd(region.peer());
                region.whenDispatched(syncPosition, this::schedule);
                return;
            }
            RegionError rejection = RequestFailure.regionErrorOf(error);
            if (rejection != null) {
                redirect(new RegionException(rejection));
            } else {
                failure = error;
                schedule();
            }
        }

        void redirect(RegionException error) {
            if (redirect == null) {
                redirect = error;
                schedule();
            }
        }

        /** Sends at most one response with events, if the previous one has left the store. */
        void serve() {
            if (!sink.isReady()) {
                return;
            }
            scheduler.onSent(this);
            Watcher current = watcher;
            if (failure != null || (current == null && redirect != null)) {
                release();
                WatchMessages.end(
                        sink, failure != null ? failure : Objects.requireNonNull(redirect));
            } else if (current != null) {
                admission.authorize(subscription.caller(), subscription.range());
                serve(current);
            }
        }

        private void serve(Watcher current) {
            if (current.isHistoryLost()) {
                current.region().tenure().checkIsCurrent(); // a new leader may have the history
                metrics.resyncs().increment();
                release();
                sink.send(WatchMessages.HISTORY_LOST);
                sink.complete();
                return;
            }
            WatchRegionResponse.Builder response = WatchRegionResponse.newBuilder();
            boolean mustRespond = !confirmed || progressDue;
            if (confirmed && current.hasWork()) {
                boolean wasScanning = current.isScanning();
                var loaded = catchUp.pageOf(this);
                // A page must not wait for memory, because it may be holding that memory itself.
                boolean advanced =
                        current.read(
                                response,
                                loaded,
                                responseBytes(),
                                pageMemory.hasCapacity() || pageBytes > 0);
                if (loaded != null && !current.hasChangesBefore(loaded.end())) {
                    catchUp.release(this);
                }
                setPageBytes(current.pageBytes());
                if (advanced) {
                    scheduler.schedule(this);
                } else {
                    scheduler.awaitMemory(this);
                }
                mustRespond |= wasScanning && !current.isScanning(); // a page may be empty
            }
            if (syncPosition != null && current.hasReached(syncPosition)) {
                syncPosition = null;
                response.setSynced(true);
                mustRespond = true;
            }
            // Decide now: under constant writes, the watcher has new work when it is next served.
            if (redirect != null && !current.hasWork()) {
                failure = redirect;
                mustRespond = true;
            } else if (current.needsPage()) {
                scan(current);
            } else if (current.needsBacklog()) {
                catchUp.await(this);
            }
            if (mustRespond || response.getEventsCount() > 0) {
                send(response.setPosition(current.progress()).build());
            }
        }

        private void send(WatchRegionResponse response) {
            confirmed = true;
            progressDue = false;
            lastSentNanos = clock.nanoTime();
            scheduler.onSending(this, response.getSerializedSize());
            metrics.events().increment(response.getEventsCount());
            sink.send(response);
            schedule(); // a transport that is still ready does not call onReady()
        }

        private void setPageBytes(long bytes) {
            pageMemory.add(bytes - pageBytes);
            pageBytes = bytes;
        }

        private void scan(Watcher current) {
            if (!canScan()) {
                waitingForScan.add(this);
                return;
            }
            scans++;
            pages.read(current.region().peer(), current.beginScan(), responseBytes())
                    .whenCompleteAsync(
                            (page, error) -> {
                                scans--;
                                run(() -> onScanned(current, page, error));
                            },
                            loop);
        }

        private void onScanned(
                Watcher current, WatchPageReader.Page page, @Nullable Throwable error) {
            schedule();
            if (error != null) {
                failure = error;
                return;
            }
            current.onPage(page);
            setPageBytes(current.pageBytes());
        }

        @Override
        public RegionWatchers history() {
            return Objects.requireNonNull(watcher).region();
        }

        @Override
        public CatchUpReader.Backlog<HistoryPosition> backlog() {
            return Objects.requireNonNull(watcher).backlog();
        }

        @Override
        public void onPageLoaded() {
            Objects.requireNonNull(watcher).onBacklogLoaded();
            schedule();
        }

        boolean hasGap(BiPredicate<KeyRange, HistoryPosition> gaps) {
            return gaps.test(backlog().range(), backlog().from());
        }

        /** Without an error, the read has found a gap in the range of its first watcher. */
        void onLoadFailed(@Nullable Throwable error, boolean isFirst) {
            if (error != null) {
                catchUp.release(this);
                failure = error;
                schedule();
            } else if (isFirst || hasGap(history().peer().history()::hasGap)) {
                catchUp.release(this);
                Objects.requireNonNull(watcher).onHistoryLost();
            }
        }

        void reset() {
            release();
            sink.reset();
        }

        private void release() {
            if (released) {
                return;
            }
            released = true;
            scheduler.remove(this);
            setPageBytes(0);
            streams.remove(this);

            waitingForScan.remove(this);
            catchUp.release(this);
            admission.release(subscription.caller(), subscription.range());
            if (watcher != null) {
                RegionWatchers region = watcher.region();
                region.remove(watcher);
                if (region.isEmpty()) {
                    regions.remove(region.tenure());
                    // The watchers of the replica's next tenure may already be listening.
                    if (regions.keySet().stream().noneMatch(next -> next.peer() == region.peer())) {
                        region.peer().history().setListener(() -> {});
                    }
                }
                watcher = null;
            }
        }
    }
}

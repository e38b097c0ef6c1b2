package io.flaredb.server.expiry;

import com.google.common.annotations.VisibleForTesting;
import com.google.common.util.concurrent.Uninterruptibles;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.TickExecutor;
import io.flaredb.server.clock.DowntimeTracker;
import io.flaredb.server.clock.ElapsedClock;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.engine.StorageEngine;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Expires the keys and leases of all regions that a store leads, and logs ticks while they have
 * deadlines. Thread-safe.
 *
 * <p>Its thread starts when a replica on the store first uses region time. The thread also samples
 * the store's {@link ElapsedClock}, so it never waits for the disk or for Raft.
 */
public final class ExpiryScheduler implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(ExpiryScheduler.class);

    /** The torture test sets the property, so that the queues overflow. */
    private static final long DEFAULT_BUDGET_BYTES =
            Long.getLong("flaredb.expiry.budgetBytes", HeapBudget.EXPIRY_QUEUES.bytes());

    /** Deadlines that pass within this time share a log entry. */
    private static final long MIN_WAIT_MILLIS = 10;

    private static final long MAX_WAIT_MILLIS = ElapsedClock.SAMPLE_INTERVAL.toMillis();

    /** Well below the longest gap between two samples that the {@link ElapsedClock} counts. */
    private static final long IDLE_WAIT_NANOS = TickExecutor.TICK.toNanos();

    /** The frequent rounds after a stamp, in which its write commits and adds its deadline. */
    private static final int ACTIVE_ROUNDS = 20;

    // A restarted replica continues from the last logged time, so a tick limits what a crash adds
    // to a TTL.
    private static final long NEAR_DEADLINE_MILLIS = 60_000;
    private static final long NEAR_TICK_MILLIS = 1_000;
    private static final long FAR_TICK_MILLIS = 10_000;

    /** A tick that takes longer to commit shows an outage, such as a stalled disk. */
    private static final long STALL_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** A led region queues at most one scan per source. */
    private static final int MAX_QUEUED_SCANS = 16_384;

    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(10);
    private static final RaftCommand TICK = new RaftCommand.Tick();

    private final TaskScheduler scheduler;
    private final StorageEngine engine;
    private final PeerRegistry regions;
    private final List<DeadlineSource> sources;
    private final MetricGroup meters;
    private final List<ExpiryMetrics> metrics; // one per source
    private final Consumer<Throwable> onFatal;
    private final LogRateLimiter failureLog = new LogRateLimiter();
    private final ScheduledExecutorService thread;
    private final ExecutorService scanner;
    private final AtomicBoolean wakeUpPending = new AtomicBoolean();
    private final AtomicInteger activeRounds = new AtomicInteger();

    // Changed only by the scheduler's thread.
    private final Map<RegionPeer, LedRegion> led = new ConcurrentHashMap<>();
    private Future<?> earlyRound = CompletableFuture.completedFuture(null);

    private volatile long budgetBytes = DEFAULT_BUDGET_BYTES;

    /** A region that this store leads and that has used region time. */
    private static final class LedRegion {
        final LeaderTenure tenure;
        final List<DeadlineTracker> trackers; // one per source
        CompletableFuture<?> tick = CompletableFuture.completedFuture(null);
        long tickStartNanos;

        LedRegion(LeaderTenure tenure, List<DeadlineTracker> trackers) {
            this.tenure = tenure;
            this.trackers = trackers;
        }

        long nearestMillis() {
            long nearest = DeadlineSource.NEVER;
            for (DeadlineTracker tracker : trackers) {
                nearest = Math.min(nearest, tracker.queue().nearestMillis());
            }
            return nearest;
        }
    }

    /**
     * Creates a scheduler without starting a thread.
     *
     * @param meters closed with the scheduler
     * @param onFatal called if a scan detects corruption
     */
    public ExpiryScheduler(
            TaskScheduler scheduler,
            StorageEngine engine,
            PeerRegistry regions,
            List<DeadlineSource> sources,
            MetricGroup meters,
            Consumer<Throwable> onFatal) {
        this.scheduler = scheduler;
        this.thread = scheduler.newSerialExecutor("expiry");
        this.scanner = scheduler.newPool("expiry-scan", 2, MAX_QUEUED_SCANS);
        this.engine = engine;
        this.regions = regions;
        this.sources = List.copyOf(sources);
        this.meters = meters;
        this.metrics =
                sources.stream().map(source -> new ExpiryMetrics(meters, source.kind())).toList();
        this.onFatal = onFatal;
    }

    /** Sets the memory for the deadline queues of all regions. Each gets at least 64 KiB. */
    @VisibleForTesting
    void setBudget(long bytes) {
        budgetBytes = bytes;
    }

    /** Arranges for the thread to start when it is first needed. Call it once. */
    public void start() {
        regions.elapsedClock().onEachUse(this::activate);
        regions.elapsedClock()
                .whenUsed(() ->
                        thread.scheduleWithFixedDelay(
                                this::run, 0, IDLE_WAIT_NANOS, TimeUnit.NANOSECONDS));
    }

    /** Makes the rounds frequent, because a deadline may be near. Never blocks. */
    public void activate() {
        if (activeRounds.getAndSet(ACTIVE_ROUNDS) == 0) {
            wakeUp();
        }
    }

    private void run() {
        wakeUpPending.set(false);
        earlyRound.cancel(false);
        try {
            long waitMillis = runRound();
            if (activeRounds.updateAndGet(rounds -> Math.max(0, rounds - 1)) > 0) {
                earlyRound = thread.schedule(this::run, waitMillis, TimeUnit.MILLISECONDS);
            }
        } catch (RuntimeException | Error e) {
            // The queues may have lost deadlines, so the next round scans again.
            led.keySet().forEach(this::release);
            onFailure(e);
        }
    }

    /** Returns the time until the next round, in milliseconds. */
    private long runRound() {
        regions.elapsedClock().sample();
        followLeadership();
        shareBudget();
        long waitMillis = MAX_WAIT_MILLIS;
        long[] queued = new long[sources.size()];
        long[] lagMillis = new long[sources.size()];
        for (Map.Entry<RegionPeer, LedRegion> entry : led.entrySet()) {
            if (entry.getKey().dispute().isOpen()) {
                continue;
            }
            detectStall(entry.getKey(), entry.getValue());
            long now = entry.getKey().clock().nowMillis();
            long committed = Math.min(now, loggedMillis(entry.getKey()));
            boolean expiryNeedsTick = false;
            for (int i = 0; i < sources.size(); i++) {
                DeadlineTracker tracker = entry.getValue().trackers.get(i);
                long dueBefore = sources.get(i).isRenewable() ? committed : now;
                tracker.expireDue(dueBefore);
                tracker.scanIfNeeded(now, scanner, this::onFailure);
                long first = tracker.queue().firstMillis();
                expiryNeedsTick |= dueBefore <= first && first < now;
                long untilFirst = first - now;
                waitMillis = Math.min(waitMillis - 1, untilFirst) + 1;
                queued[i] += tracker.queue().size();
                lagMillis[i] = Math.max(lagMillis[i], tracker.queue().lagMillis(now));
            }
            if (isCatchingUp(entry.getKey(), entry.getValue())) {
                waitMillis = MIN_WAIT_MILLIS;
                activeRounds.set(ACTIVE_ROUNDS);
            }
            boolean downtimeNeedsTick =
                    entry.getKey().downtime().canSettle(entry.getValue().tenure.term());
            tickIfDue(entry.getKey(), entry.getValue(), now, expiryNeedsTick || downtimeNeedsTick);
        }
        for (int i = 0; i < sources.size(); i++) {
            metrics.get(i).publish(queued[i], lagMillis[i]);
        }
        return Math.max(MIN_WAIT_MILLIS, waitMillis);
    }

    /** Opens a region after a downtime, as soon as its overdue keys are deleted. */
    private boolean isCatchingUp(RegionPeer region, LedRegion state) {
        DowntimeTracker downtime = region.downtime();
        long term = state.tenure.term();
        if (!downtime.isCatchingUp(term)) {
            return false;
        }
        long dueBefore =
                downtime.isSettled(term) ? downtime.termStartMillis() : DeadlineSource.NEVER;
        for (int i = 0; i < sources.size(); i++) {
            if (sources.get(i) instanceof KeyDeadlineSource
                    && !state.trackers.get(i).hasNoneBefore(dueBefore)) {
                return true;
            }
        }
        downtime.onCaughtUp(term);
        return false;
    }

    private void followLeadership() {
        led.forEach((region, state) -> {
            if (!state.tenure.isCurrent()) {
                release(region);
            }
        });
        for (RegionPeer region : regions.all()) {
            LeaderTenure current = region.tenure();
            if (current != null && !led.containsKey(region) && loggedMillis(region) != 0) {
                region.clock().beginTerm(current.term());
                List<DeadlineTracker> trackers = new ArrayList<>();
                for (int i = 0; i < sources.size(); i++) {
                    trackers.add(
                            new DeadlineTracker(
                                    scheduler,
                                    current,
                                    sources.get(i),
                                    metrics.get(i),
                                    this::wakeUp));
                }
                led.put(region, new LedRegion(current, trackers));
            }
        }
    }

    private void release(RegionPeer region) {
        LedRegion released = led.remove(region);
        if (released != null) {
            released.trackers.forEach(DeadlineTracker::close);
        }
    }

    /** Divides the budget equally among the queues that have deadlines. */
    private void shareBudget() {
        List<DeadlineQueue> queues =
                led.values().stream()
                        .flatMap(state -> state.trackers.stream())
                        .map(DeadlineTracker::queue)
                        .toList();
        long inUse =
                queues.stream()
                        .filter(queue -> queue.nearestMillis() != DeadlineSource.NEVER)
                        .count();
        queues.forEach(queue -> queue.setBudget(budgetBytes / Math.max(1, inUse)));
    }

    private void detectStall(RegionPeer region, LedRegion state) {
        if (!state.tick.isDone() && scheduler.nanoTime() - state.tickStartNanos > STALL_NANOS) {
            region.clock().recordOutageSince(loggedMillis(region));
        }
    }

    private void tickIfDue(RegionPeer region, LedRegion state, long nowMillis, boolean isUrgent) {
        long nearest = state.nearestMillis();
        long interval = FAR_TICK_MILLIS;
        if (nearest - nowMillis <= NEAR_DEADLINE_MILLIS) {
            interval = NEAR_TICK_MILLIS;
            activeRounds.set(ACTIVE_ROUNDS);
        }
        if (nearest != DeadlineSource.NEVER
                && (isUrgent || nowMillis - loggedMillis(region) >= interval)
                && state.tick.isDone()) {
            state.tickStartNanos = scheduler.nanoTime();
            state.tick = tick(region);
        }
    }

    private CompletableFuture<?> tick(RegionPeer region) {
        if (region.space().hasSpaceFor(TICK)) {
            return region.propose(TICK);
        }
        region.clock().recordOutageSince(loggedMillis(region)); // renewals do not fit either
        return CompletableFuture.completedFuture(null);
    }

    private long loggedMillis(RegionPeer region) {
        return engine.applyState(region.id()).regionTimeMillis();
    }

    private void wakeUp() {
        try {
            if (wakeUpPending.compareAndSet(false, true)) {
                thread.execute(this::run);
            }
        } catch (RejectedExecutionException e) {
            log.debug("expiry has stopped", e);
        }
    }

    private void onFailure(Throwable failure) {
        if (failure instanceof DataCorruptionException) {
            onFatal.accept(failure);
        } else if (!thread.isShutdown() && failureLog.isDue()) {
            log.warn("expiry failed and will be retried", failure);
        }
    }

    /** Logs the time of every led region that has deadlines, so that a restart loses none of it. */
    public CompletableFuture<?> tickAll() {
        return CompletableFuture.allOf(
                led.entrySet().stream()
                        .filter(entry -> entry.getValue().nearestMillis() != DeadlineSource.NEVER)
                        .map(entry -> tick(entry.getKey()))
                        .toArray(CompletableFuture<?>[]::new));
    }

    /** Stops the threads and waits for them. Idempotent. */
    @Override
    public void close() {
        thread.shutdown();
        var _ = Uninterruptibles.awaitTerminationUninterruptibly(thread, STOP_TIMEOUT);
        led.keySet().forEach(this::release);
        scanner.shutdown();
        if (!Uninterruptibles.awaitTerminationUninterruptibly(scanner, STOP_TIMEOUT)) {
            log.warn(
                    "a scan of deadlines is still running after {}; continuing shutdown",
                    STOP_TIMEOUT);
        }
        meters.close();
    }
}

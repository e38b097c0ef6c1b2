package io.flaredb.server.compaction;

import io.flaredb.raft.group.RaftHost;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.engine.SpaceReclaimer;
import io.flaredb.storage.engine.StorageEngine;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reclaims the disk space of a store's deleted data, periodically and on request. One thread does
 * all the work, so only one compaction runs at a time. Thread-safe.
 */
public final class StoreCompactor implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(StoreCompactor.class);

    /** While the disk has ample space, the data is examined only at every such tick. */
    private static final int TICKS_PER_CHECK = 5;

    /** Smaller Raft logs are left to the regular log compaction. */
    private static final long MIN_LOG_BYTES = 8L << 20;

    /**
     * The logs are compacted early only if the data is at most this many times larger, because a
     * lagging follower then needs a snapshot of the data.
     */
    private static final int MAX_DATA_PER_LOG_BYTE = 4;

    /** The first round takes a snapshot, the second drops the entries, the third deletes them. */
    private static final int LOG_COMPACTION_ROUNDS = 3;

    private static final long LOG_ROUND_TIMEOUT_SECONDS = 60;

    /** The time in which followers receive the newest entries before a request drops them. */
    private static final Duration REPLICATION_GRACE = Duration.ofMillis(200);

    private final StorageEngine engine;
    private final RaftHost host;
    private final BooleanSupplier hasAbsentFollower;
    private final Duration tick;
    private final Counter reclaimedBytes;
    private final SpaceReclaimer reclaimer;
    private final ScheduledExecutorService thread;
    private final CompletableFuture<Void> closed = new CompletableFuture<>();
    private @Nullable CompletableFuture<Result> queued; // guarded by this

    // Owned by the thread.
    private long ticks;
    private boolean sawDeletes;
    private int logRoundsLeft;
    private @Nullable String lastFailure;

    /** The disk space of a store's SST files and Raft logs before and after a compaction. */
    public record Result(long bytesBefore, long bytesAfter) {}

    /**
     * Creates a compactor, which must be closed before the engine and the host.
     *
     * @param tick the interval between checks while disk space is low
     */
    public StoreCompactor(
            TaskScheduler scheduler,
            StorageEngine engine,
            RaftHost host,
            BooleanSupplier hasAbsentFollower,
            Duration tick,
            MeterRegistry metrics) {
        this.reclaimedBytes =
                Counter.builder("flaredb.store.reclaimed")
                        .description("The disk space that the compaction of deleted data has freed")
                        .baseUnit("bytes")
                        .register(metrics);
        this.thread = scheduler.newSerialExecutor("store-compactor");
        this.engine = engine;
        this.host = host;
        this.hasAbsentFollower = hasAbsentFollower;
        this.tick = tick;
        this.reclaimer = engine.newSpaceReclaimer();
    }

    /** Starts the periodic checks. */
    @SuppressWarnings("FutureReturnValueIgnored") // the task handles its failures
    public void start() {
        thread.scheduleWithFixedDelay(
                this::onTick, tick.toNanos(), tick.toNanos(), TimeUnit.NANOSECONDS);
    }

    private void onTick() {
        try {
            if (++ticks % TICKS_PER_CHECK == 0 || !engine.spaceGuard().hasAmpleSpace()) {
                reclaimer.compactTrimmedHistory();
                long before = reclaimer.dataBytes();
                if (reclaimer.compactDeletedData()) {
                    sawDeletes = true;
                    countReclaimed(before - reclaimer.dataBytes());
                }
            }
            compactLogsIfLarge();
            lastFailure = null;
        } catch (RuntimeException | OutOfMemoryError e) {
            if (!closed.isDone() && !Objects.equals(lastFailure, e.toString())) {
                log.warn("could not reclaim disk space and will retry: {}", e.toString());
            }
            lastFailure = e.toString();
        }
    }

    /** The logs still contain the deleted values. One round runs per tick. */
    private void compactLogsIfLarge() {
        if (logRoundsLeft == 0) {
            long logBytes = reclaimer.logBytes();
            long dataBytes = reclaimer.dataBytes();
            // A restart may have interrupted the rounds.
            boolean leftOver = ticks == TICKS_PER_CHECK && logBytes > 2 * dataBytes;
            if ((sawDeletes || leftOver)
                    && logBytes >= MIN_LOG_BYTES
                    && logBytes * MAX_DATA_PER_LOG_BYTE >= dataBytes) {
                logRoundsLeft = LOG_COMPACTION_ROUNDS + 1;
            }
            sawDeletes = false;
        } else if (logRoundsLeft == 1) { // JRaft has deleted the entries in the background
            logRoundsLeft = 0;
            long before = reclaimer.logBytes();
            reclaimer.reclaimLogSpace();
            countReclaimed(before - reclaimer.logBytes());
        } else if (!keepsLogsForFollower() && compactLogs()) {
            logRoundsLeft--;
        }
    }

    /** A node that is only restarting would otherwise need a copy of each region. */
    private boolean keepsLogsForFollower() {
        return engine.spaceGuard().hasAmpleSpace() && hasAbsentFollower.getAsBoolean();
    }

    /** Runs one round, and returns false if it must be repeated later. */
    private boolean compactLogs() {
        if (engine.spaceGuard().notWritableReason() != null
                && !engine.spaceGuard().isUsingReservedSpace()) {
            return false; // the flush might fill the disk
        }
        CompletableFuture<Boolean> round = host.compactLogs();
        await(round, Duration.ofSeconds(LOG_ROUND_TIMEOUT_SECONDS));
        return round.getNow(false);
    }

    /** Waits until the future completes, the time has passed or the compactor is closed. */
    private void await(CompletableFuture<?> future, Duration time) {
        CompletableFuture.anyOf(future, closed)
                .completeOnTimeout(false, time.toNanos(), TimeUnit.NANOSECONDS)
                .join();
    }

    /**
     * Compacts the Raft logs and all data. Never blocks. If a compaction is running, all requests
     * that arrive meanwhile share the next one.
     *
     * @return a future that fails with {@link DataCorruptionException} if the data is corrupt, or
     *     with {@link ChangeRejectedException} if the disk fails or the store is stopping
     */
    public synchronized CompletableFuture<Result> compact() {
        if (closed.isDone()) {
            return CompletableFuture.failedFuture(stopping());
        }
        CompletableFuture<Result> result = queued;
        if (result == null) {
            CompletableFuture<Result> next = new CompletableFuture<>();
            thread.execute(() -> runRequest(next));
            queued = next;
            result = next;
        }
        return result.copy();
    }

    private void runRequest(CompletableFuture<Result> result) {
        synchronized (this) {
            queued = null;
        }
        try {
            long before = sizeBytes();
            for (int round = 0; round < LOG_COMPACTION_ROUNDS && !closed.isDone(); round++) {
                compactLogs();
                await(closed, REPLICATION_GRACE);
            }
            reclaimer.reclaimLogSpace();
            reclaimer.compactAllData();
            if (closed.isDone()) {
                throw stopping();
            }
            long after = sizeBytes();
            log.info("compacted the store from {} KiB to {} KiB", before / 1024, after / 1024);
            countReclaimed(before - after);
            result.complete(new Result(before, after));
        } catch (RuntimeException | Error e) {
            result.completeExceptionally(closed.isDone() ? stopping() : requestFailure(e));
        }
    }

    private static Throwable requestFailure(Throwable e) {
        return e instanceof StorageException && !(e instanceof DataCorruptionException)
                ? new ChangeRejectedException("the compaction failed: " + e.getMessage(), e)
                : e;
    }

    /** Concurrent writes can make the difference negative. */
    private void countReclaimed(long bytes) {
        reclaimedBytes.increment((double) Math.max(0, bytes));
    }

    private long sizeBytes() {
        return reclaimer.dataBytes() + reclaimer.logBytes();
    }

    private static ChangeRejectedException stopping() {
        return new ChangeRejectedException(
                "the store is stopping; compact it after it has restarted");
    }

    /** Cancels the running compaction and waits for it to end. Idempotent. */
    @Override
    public void close() {
        synchronized (this) {
            if (!closed.complete(null)) {
                return;
            }
        }
        reclaimer.cancel();
        thread.close();
        reclaimer.close();
    }
}

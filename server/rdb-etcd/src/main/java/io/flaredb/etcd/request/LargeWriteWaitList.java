package io.flaredb.etcd.request;

import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.SequencedSet;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * The requests that wait at a region's leader for a large write of a key space. Such a write is
 * <i>pending</i> while it takes several log entries, and the step that ends it wakes the list.
 *
 * <p>Expensive writes, which are slow to apply or may become pending, run one at a time, and their
 * users take turns. After a slow one, the next waits for as long again, so that other writes, the
 * expiry of leases and compaction catch up.
 *
 * <p>The list affects only fairness: the state machine blocks the conflicting requests. Never
 * blocks. Thread-safe.
 */
final class LargeWriteWaitList {
    static final Duration MIN_PAUSE = Duration.ofMillis(250);
    private static final Duration MAX_PAUSE = Duration.ofSeconds(2);

    /**
     * A request that may have to wait.
     *
     * @param maxWait the time after which it is rejected
     */
    record Request(MemoryBudget memory, String user, int sizeBytes, Duration maxWait) {}

    /** {@code turn} completes with false if the request has waited too long. */
    private record Waiter(String user, boolean isExpensive, CompletableFuture<Boolean> turn) {}

    private enum State {
        IDLE,
        /** An expensive write has been proposed, or a write is pending. */
        WRITING,
        PAUSED
    }

    private final TaskScheduler scheduler;

    // Guarded by this.
    private final SequencedSet<Waiter> waiters = new LinkedHashSet<>();
    private State state = State.IDLE;
    private boolean isProposed;
    private volatile boolean isPending;
    private long minPauseNanos;
    private long startNanos;
    private long writeCount;
    private String lastUser = "";

    LargeWriteWaitList(TaskScheduler scheduler) {
        this.scheduler = scheduler;
    }

    static LargeWriteWaitList of(RegionPeer region) {
        return region.extensionState(
                LargeWriteWaitList.class, peer -> new LargeWriteWaitList(peer.scheduler()));
    }

    /** Reports, after each applied change of the key space's state, whether a write is pending. */
    void setPending(boolean value) {
        if (value == isPending) {
            return;
        }
        List<Waiter> woken = new ArrayList<>();
        synchronized (this) {
            isPending = value;
            if (value) {
                beginWrite();
                minPauseNanos = MIN_PAUSE.toNanos();
            } else {
                waiters.stream().filter(each -> !each.isExpensive()).forEach(woken::add);
            }
        }
        // The caller is the apply thread, which must not run the woken requests.
        scheduler
                .delayedExecutor(Duration.ZERO)
                .execute(() -> {
                    woken.forEach(each -> each.turn().complete(true));
                    advance();
                });
    }

    /**
     * Completes when the pending write that has blocked a request ends. It fails if this replica
     * knows of none, which happens on a follower and until a new leader has applied a step.
     */
    CompletableFuture<?> awaitEnd(Request request) {
        synchronized (this) {
            if (isPending) {
                return add(request, false);
            }
        }
        return CompletableFuture.failedFuture(new BlockedException(RejectionReason.LARGE_WRITE));
    }

    /** Completes when an expensive write may be proposed. It must then call {@link #endTurn}. */
    synchronized CompletableFuture<?> awaitTurn(Request request) {
        if (state != State.IDLE || !waiters.isEmpty()) {
            return add(request, true);
        }
        takeTurn(request.user());
        return CompletableFuture.completedFuture(true);
    }

    private CompletableFuture<?> add(Request request, boolean isExpensive) {
        var reservation =
                request.memory().tryReserveRequest(request.user(), request.sizeBytes(), false);
        if (reservation == null) {
            return CompletableFuture.failedFuture(
                    RegionErrors.serverIsBusy(RejectionReason.WAIT_MEMORY));
        }
        Waiter waiter = new Waiter(request.user(), isExpensive, new CompletableFuture<>());
        waiters.add(waiter);
        return scheduler
                .completeOnTimeout(waiter.turn(), false, request.maxWait())
                .thenAccept(isWoken -> {
                    synchronized (this) {
                        waiters.remove(waiter);
                    }
                    reservation.close();
                    if (!isWoken) {
                        throw RegionErrors.serverIsBusy(RejectionReason.LARGE_WRITE);
                    }
                });
    }

    private void beginWrite() {
        if (state != State.WRITING) {
            state = State.WRITING;
            startNanos = scheduler.nanoTime();
            minPauseNanos = 0;
            writeCount++;
        }
    }

    private void takeTurn(String user) {
        beginWrite();
        isProposed = true;
        lastUser = user;
    }

    void endTurn() {
        synchronized (this) {
            isProposed = false;
        }
        advance();
    }

    /** Starts the pause if the write has ended, or the next expensive write if it is due. */
    private void advance() {
        Waiter next;
        synchronized (this) {
            if (state == State.WRITING && !isProposed && !isPending) {
                endWrite();
            }
            next = state == State.IDLE ? nextExpensive() : null;
            if (next != null) {
                waiters.remove(next);
                takeTurn(next.user());
            }
        }
        if (next != null && !next.turn().complete(true)) { // it has just timed out
            endTurn();
        }
    }

    private void endWrite() {
        long pauseNanos =
                Math.clamp(scheduler.nanoTime() - startNanos, minPauseNanos, MAX_PAUSE.toNanos());
        if (pauseNanos < MIN_PAUSE.toNanos()) {
            state = State.IDLE;
            return;
        }
        state = State.PAUSED;
        long pausedAfter = writeCount;
        scheduler
                .delayedExecutor(Duration.ofNanos(pauseNanos))
                .execute(() -> endPause(pausedAfter));
    }

    /** The deletion of a large lease does not wait for a pause, and replaces it by its own. */
    private void endPause(long pausedAfter) {
        synchronized (this) {
            if (writeCount == pausedAfter) {
                state = State.IDLE;
            }
        }
        advance();
    }

    /** Prefers another user than the last one. */
    private @Nullable Waiter nextExpensive() {
        List<Waiter> expensive = waiters.stream().filter(Waiter::isExpensive).toList();
        return expensive.stream()
                .filter(each -> !each.user().equals(lastUser))
                .findFirst()
                .orElse(expensive.isEmpty() ? null : expensive.getFirst());
    }
}

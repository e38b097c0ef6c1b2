package io.flaredb.server.region;

import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.net.flow.Futures;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;

/**
 * Batches a region's client commands into one log entry, which amortizes the cost of the log,
 * replication and JRaft. A batch contains the commands of one stream message, or those that arrive
 * while the in-flight limit is reached. Thread-safe.
 *
 * <p>Batching adds no delay: a single command is proposed immediately. If several regions are
 * receiving writes, each accumulates commands until {@link ProposalLimiter} schedules it.
 *
 * @param <T> the tenure in which a command was validated
 */
final class ProposalBatcher<T> {
    private static final int MAX_COMMANDS = 512;

    /** The size limit of a batch. A single command may exceed it. */
    private static final int MAX_BYTES = 128 * 1024;

    private final BiFunction<T, RaftCommand, CompletableFuture<ApplyResult>> group;
    // bounded by WriteAdmission
    private final Queue<QueuedCommand<T>> queue = new ConcurrentLinkedQueue<>();
    private final AtomicBoolean drainScheduled = new AtomicBoolean();
    private final AtomicBoolean deferredDrainScheduled = new AtomicBoolean();
    private final AtomicInteger inFlight = new AtomicInteger(); // log entries
    private final ProposalLimiter limiter;

    /**
     * A queued command.
     *
     * @param origin the executor that submitted the command and completes its outcome
     */
    private record QueuedCommand<T>(
            RaftCommand.ClientCommand command,
            int sizeBytes,
            T tenure,
            Executor origin,
            CompletableFuture<ApplyResult> outcome) {}

    /**
     * Creates a batcher.
     *
     * @param group proposes a log entry
     * @param limiter shared by all regions of the store
     */
    ProposalBatcher(
            BiFunction<T, RaftCommand, CompletableFuture<ApplyResult>> group,
            ProposalLimiter limiter) {
        this.group = group;
        this.limiter = limiter;
    }

    /**
     * Proposes a client command.
     *
     * @param sizeBytes the encoded size of the command
     * @param tenure only commands of the same tenure share an entry
     * @param executor runs the proposal. Commands that are queued before it runs share a batch, so
     *     a direct executor proposes the command immediately.
     * @return completed on {@code executor}, in one task with adjacent commands from the same
     *     executor
     * @throws Error such as a stack overflow in the caller. The command is then not proposed.
     */
    CompletableFuture<ApplyResult> add(
            RaftCommand.ClientCommand command, int sizeBytes, T tenure, Executor executor) {
        CompletableFuture<ApplyResult> outcome = new CompletableFuture<>();
        QueuedCommand<T> added = new QueuedCommand<>(command, sizeBytes, tenure, executor, outcome);
        queue.add(added);
        if (!drainScheduled.get() && drainScheduled.compareAndSet(false, true)) {
            try {
                run(executor, this::drain);
            } catch (Error e) {
                // The next add() drains commands that were queued meanwhile.
                drainScheduled.set(false);
                if (tryRemove(added)) {
                    throw e;
                }
            }
        }
        return outcome;
    }

    private static void run(Executor executor, Runnable task) {
        if (!Futures.tryExecute(executor, task)) {
            task.run();
        }
    }

    private void drain() {
        drainScheduled.set(false); // before polling, so that a later add() schedules another drain
        while (!queue.isEmpty() && limiter.tryAcquire(this)) {
            propose();
        }
        if (needsDeferredDrain() && deferredDrainScheduled.compareAndSet(false, true)) {
            try {
                limiter.schedule(this::deferredDrain);
            } catch (Error e) {
                deferredDrainScheduled.set(false);
                throw e;
            }
        }
    }

    /**
     * Returns whether commands are queued that should not wait for an in-flight entry to complete.
     */
    private boolean needsDeferredDrain() {
        return !queue.isEmpty() && (inFlight.get() == 0 || limiter.hasCapacity());
    }

    private void deferredDrain() {
        deferredDrainScheduled.set(false); // before polling, as in drain()
        while (needsDeferredDrain()) {
            limiter.acquire(this);
            propose();
        }
    }

    private void releaseSlot() {
        inFlight.decrementAndGet();
        limiter.release();
    }

    /** Removes a queued command. Returns false if it has already been proposed. */
    private synchronized boolean tryRemove(QueuedCommand<T> added) {
        return queue.remove(added);
    }

    /** Dequeues the next batch. Dequeues nothing if it throws. */
    private synchronized List<QueuedCommand<T>> takeBatch() {
        List<QueuedCommand<T>> batch = new ArrayList<>();
        int bytes = 0;
        for (QueuedCommand<T> next : queue) {
            bytes += next.sizeBytes();
            if (!batch.isEmpty()
                    && (batch.size() == MAX_COMMANDS
                            || bytes > MAX_BYTES
                            || !next.tenure().equals(batch.getFirst().tenure()))) {
                break;
            }
            batch.add(next);
        }
        for (int i = 0; i < batch.size(); i++) {
            queue.remove();
        }
        return batch;
    }

    /** Proposes one batch. The caller must have acquired a slot from the limiter. */
    private void propose() {
        inFlight.incrementAndGet();
        List<QueuedCommand<T>> batch;
        try {
            batch = takeBatch();
        } catch (Error e) {
            releaseSlot();
            throw e;
        }
        if (batch.isEmpty()) { // another thread took the commands
            releaseSlot();
            return;
        }
        try {
            CompletableFuture<ApplyResult> outcome = submit(batch);
            // After an immediate rejection, the caller's loop continues to drain.
            boolean completedImmediately = outcome.isDone();
            outcome.whenComplete((applied, failure) -> {
                releaseSlot();
                try {
                    if (!completedImmediately) {
                        // First, so that the next batch's disk write overlaps with the responses.
                        drain();
                    }
                } finally {
                    completeAll(batch, applied, failure);
                }
            });
        } catch (Error e) { // the callback was not registered
            releaseSlot();
            completeAll(batch, null, e);
        }
    }

    /** An error, such as running out of memory, fails only this batch. */
    private CompletableFuture<ApplyResult> submit(List<QueuedCommand<T>> batch) {
        try {
            RaftCommand entry =
                    batch.size() == 1
                            ? batch.get(0).command()
                            : new RaftCommand.Batch(
                                    batch.stream().map(QueuedCommand::command).toList());
            return group.apply(batch.getFirst().tenure(), entry);
        } catch (RuntimeException | Error e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    /**
     * Completes adjacent commands from one executor in one task, so that their responses are
     * batched.
     */
    private void completeAll(
            List<QueuedCommand<T>> batch,
            @Nullable ApplyResult applied,
            @Nullable Throwable failure) {
        int next;
        for (int i = 0; i < batch.size(); i = next) {
            Executor origin = batch.get(i).origin();
            next = i + 1;
            while (next < batch.size() && batch.get(next).origin() == origin) {
                next++;
            }
            int first = i;
            int end = next;
            run(origin, () -> completeRange(batch, first, end, applied, failure));
        }
    }

    private void completeRange(
            List<QueuedCommand<T>> batch,
            int first,
            int end,
            @Nullable ApplyResult applied,
            @Nullable Throwable failure) {
        for (int i = first; i < end; i++) {
            CompletableFuture<ApplyResult> outcome = batch.get(i).outcome();
            if (failure != null) {
                outcome.completeExceptionally(failure);
            } else {
                outcome.complete(
                        applied instanceof ApplyResult.Batch(var parts) ? parts.get(i) : applied);
            }
        }
    }
}

package io.flaredb.server.region;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.net.flow.Futures;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Delays a region's writes while a read snapshot is cut. An open barrier takes no lock.
 * Thread-safe.
 */
public final class WriteBarrier {
    private final AtomicInteger inFlight = new AtomicInteger();

    @GuardedBy("this") // bounded by WriteAdmission
    private final List<Runnable> queued = new ArrayList<>();

    private volatile @Nullable CompletableFuture<Void> drained; // null while the barrier is open

    WriteBarrier() {}

    /** Starts a proposal now, or when the barrier opens. */
    CompletableFuture<ApplyResult> submit(
            RaftCommand entry, Supplier<CompletableFuture<ApplyResult>> proposal) {
        if (!isDelayed(entry)) {
            return proposal.get();
        }
        inFlight.incrementAndGet(); // before reading drained; close() uses the opposite order
        if (drained == null) {
            CompletableFuture<ApplyResult> outcome = Futures.started(proposal);
            var _ = outcome.whenComplete((_, _) -> leave());
            return outcome;
        }
        leave();
        CompletableFuture<Void> opened = new CompletableFuture<>();
        CompletableFuture<ApplyResult> outcome = opened.thenCompose(_ -> submit(entry, proposal));
        if (!tryQueue(() -> opened.complete(null))) {
            opened.complete(null);
        }
        return outcome;
    }

    /** Committed transactions must finish before the cut, and renewals change no keys. */
    private static boolean isDelayed(RaftCommand entry) {
        return switch (entry) {
            case RaftCommand.IdempotentWrite write -> isDelayed(write.command());
            case RaftCommand.Write write -> isDelayed(write.command());
            case RaftCommand.InEpoch wrapped -> isDelayed(wrapped.command());
            case RaftCommand.PinCommand _, RaftCommand.Tick _ -> false;
            default -> true;
        };
    }

    private static boolean isDelayed(Command command) {
        return !(command instanceof Command.Finish
                || command instanceof Command.DeleteCommitRecords
                || command instanceof Command.RenewLeases);
    }

    private synchronized boolean tryQueue(Runnable resume) {
        return drained != null && queued.add(resume);
    }

    private void leave() {
        if (inFlight.decrementAndGet() == 0) {
            completeIfDrained();
        }
    }

    private void completeIfDrained() {
        CompletableFuture<Void> waiting = drained;
        if (waiting != null && inFlight.get() == 0) {
            waiting.complete(null);
        }
    }

    /**
     * Queues later writes. Calls must alternate with those of {@link #open}.
     *
     * @return completes when the earlier writes have finished, unless the barrier opens first
     */
    public CompletableFuture<Void> close() {
        CompletableFuture<Void> waiting = new CompletableFuture<>();
        drained = waiting;
        completeIfDrained();
        return waiting;
    }

    /** Admits writes again, and proposes the queued ones on {@code executor}. */
    public synchronized void open(Executor executor) {
        drained = null;
        List<Runnable> resumed = List.copyOf(queued);
        queued.clear();
        Futures.dispatch(executor, () -> resumed.forEach(Runnable::run));
    }
}

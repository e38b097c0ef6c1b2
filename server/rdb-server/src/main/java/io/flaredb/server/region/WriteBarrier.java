package io.flaredb.server.region;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.net.flow.Futures;
import io.flaredb.runtime.RejectionReason;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Delays a region's proposals while read snapshots are cut. Without a hold, a write takes no lock.
 * Thread-safe.
 */
public final class WriteBarrier {
    private final AtomicInteger preparesInFlight = new AtomicInteger();
    private final AtomicInteger writesInFlight = new AtomicInteger();
    private final List<CompletableFuture<Boolean>> readGates = new CopyOnWriteArrayList<>();
    private final List<Hold> holds = new CopyOnWriteArrayList<>();

    @GuardedBy("this") // bounded by WriteAdmission and by the transaction budget
    private final List<CompletableFuture<Boolean>> queued = new ArrayList<>();

    private final CompletableFuture<Runnable> enteredUncounted =
            CompletableFuture.completedFuture(() -> {});
    private final CompletableFuture<Runnable> enteredWrite =
            CompletableFuture.completedFuture(this::leave);
    private final CompletableFuture<Runnable> enteredPrepare =
            CompletableFuture.completedFuture(this::leavePrepare);

    WriteBarrier() {}

    /**
     * One snapshot's use of the barrier. From the start, it stops transactions, splits and merges.
     */
    public final class Hold {
        private final CompletableFuture<Boolean> readGate = new CompletableFuture<>();
        private final AtomicBoolean ending = new AtomicBoolean();
        private volatile boolean pausesWrites;
        private volatile @Nullable Runnable cut;
        private final CompletableFuture<Boolean> preparesEnded = new CompletableFuture<>();

        private Hold() {}

        /**
         * Also queues the other writes. Those in flight may precede the cut, so reads wait for
         * them. A client could otherwise see a write that the snapshot lacks before one that it
         * contains.
         */
        @SuppressWarnings("CollectionUndefinedEquality") // futures are compared by identity
        public void pauseWrites() {
            pausesWrites = true;
            readGates.add(readGate);
            readGate.thenRun(() -> readGates.remove(readGate));
            resumeReadsIfDrained();
        }

        /** Completes when no transaction that has passed the barrier can still take locks. */
        public CompletableFuture<?> preparesEnded() {
            return preparesEnded;
        }

        /** Call it when the cut is applied or abandoned. */
        public void resumeReads() {
            readGate.complete(true);
        }

        /**
         * Lets the next write {@link #end} the hold.
         *
         * @param proposal proposes the cut; must not block
         */
        public void resumeAfter(Runnable proposal) {
            cut = proposal;
            if (hasQueued()) {
                end();
            }
        }

        /** Proposes the cut, if there is one, and then the queued writes. Idempotent. */
        public void end() {
            if (ending.getAndSet(true)) {
                return;
            }
            try {
                Runnable proposal = cut;
                if (proposal != null) {
                    proposal.run();
                }
            } finally {
                remove(this).forEach(each -> each.complete(true));
            }
        }
    }

    public Hold newHold() {
        Hold hold = new Hold();
        holds.add(hold);
        signalIfPreparesEnded();
        return hold;
    }

    /** Completes when there is no hold. */
    public CompletableFuture<?> whenOpen() {
        return holds.isEmpty()
                ? CompletableFuture.completedFuture(true)
                : Futures.after(nextEnd(_ -> true), this::whenOpen);
    }

    /**
     * Lets an entry pass now, or when the holds have ended.
     *
     * @return completes with the action that the caller must run when its proposal has ended
     */
    public CompletableFuture<Runnable> enter(RaftCommand entry) {
        if (RegionProposer.isPrepare(entry)) {
            return enterPrepare();
        }
        if (!isDelayed(entry)) {
            return enteredUncounted;
        }
        Predicate<Hold> delays =
                hold ->
                        hold.pausesWrites
                                || (entry instanceof RaftCommand.InEpoch wrapped
                                        && wrapped.command() instanceof RaftCommand.RangeChange);
        writesInFlight.incrementAndGet(); // before reading holds; a pause uses the opposite order
        if (holds.isEmpty() || holds.stream().noneMatch(delays)) {
            return enteredWrite;
        }
        leave();
        return Futures.after(nextEnd(delays), () -> enter(entry));
    }

    private void leave() {
        writesInFlight.decrementAndGet();
        resumeReadsIfDrained();
    }

    private void resumeReadsIfDrained() {
        for (CompletableFuture<Boolean> gate : readGates) {
            if (writesInFlight.get() == 0) {
                gate.complete(true);
            }
        }
    }

    /** Returns what a linearizable read must wait for, or null. */
    @Nullable CompletableFuture<?> readGate() {
        return readGates.isEmpty()
                ? null
                : CompletableFuture.allOf(readGates.toArray(CompletableFuture<?>[]::new));
    }

    /**
     * A prepare is rejected, because the snapshot may be waiting for its locks in another region.
     */
    private CompletableFuture<Runnable> enterPrepare() {
        preparesInFlight.incrementAndGet(); // before reading holds; a drain uses the opposite order
        if (holds.isEmpty()) {
            return enteredPrepare;
        }
        leavePrepare();
        return holds.stream().allMatch(hold -> hold.cut != null)
                ? Futures.after(nextEnd(hold -> hold.cut != null), this::enterPrepare)
                : CompletableFuture.failedFuture(
                        RegionErrors.serverIsBusy(RejectionReason.READ_SNAPSHOT));
    }

    private void leavePrepare() {
        preparesInFlight.decrementAndGet();
        signalIfPreparesEnded();
    }

    private void signalIfPreparesEnded() {
        for (Hold hold : holds) {
            if (preparesInFlight.get() == 0) {
                hold.preparesEnded.complete(true);
            }
        }
    }

    /** Renewals change no keys, and neither does the end of a transaction after the drain. */
    private static boolean isDelayed(RaftCommand entry) {
        return switch (entry) {
            case RaftCommand.IdempotentWrite write ->
                    !(write.command() instanceof Command.TransactionCommand);
            case RaftCommand.Write write ->
                    !(write.isRenewal() || write.command() instanceof Command.TransactionCommand);
            case RaftCommand.InEpoch wrapped -> isDelayed(wrapped.command());
            case RaftCommand.PinCommand _ -> false;
            case RaftCommand.Tick() -> false;
            default -> true;
        };
    }

    /** Completes when any hold ends, or at once if none matches. */
    private CompletableFuture<Boolean> nextEnd(Predicate<Hold> delays) {
        CompletableFuture<Boolean> ended = new CompletableFuture<>();
        synchronized (this) {
            if (holds.stream().anyMatch(delays)) {
                queued.add(ended);
            } else {
                ended.complete(true);
            }
        }
        proposeCuts();
        return ended;
    }

    /** Ends the holds that only wait for the next write. */
    void proposeCuts() {
        holds.stream().filter(hold -> hold.cut != null).forEach(Hold::end);
    }

    private synchronized boolean hasQueued() {
        return !queued.isEmpty();
    }

    private synchronized List<CompletableFuture<Boolean>> remove(Hold hold) {
        holds.remove(hold);
        List<CompletableFuture<Boolean>> resumed = List.copyOf(queued);
        queued.clear();
        return resumed;
    }
}

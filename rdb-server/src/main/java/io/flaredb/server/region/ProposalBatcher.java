package io.flaredb.server.region;

import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Puts the clients' entries that come together into one entry of the log: what a message of many
 * commands brings costs the log, the followers and the library once. So does what comes while
 * enough entries are under way. Thread-safe.
 *
 * <p>An entry that comes alone goes alone: nothing here waits for more to come. Where other regions
 * are written to as well, each gathers until its turn comes, see {@link ProposalLimiter}.
 */
final class ProposalBatcher {
    private static final int MAX_PARTS = 512;

    /** An entry is closed at this size; a single part may be larger. */
    private static final int MAX_BYTES = 128 * 1024;

    private final Function<RaftCommand, CompletableFuture<ApplyResult>> group;
    private final Queue<Waiting> waiting = new ConcurrentLinkedQueue<>(); // bounded by the backlog
    private final AtomicBoolean woken = new AtomicBoolean(); // someone will look there
    private final AtomicBoolean turnComes = new AtomicBoolean(); // so will its turn
    private final AtomicInteger underWay = new AtomicInteger(); // entries
    private final ProposalLimiter inStore;

    /**
     * @param from where it came from, and its outcome is told
     */
    private record Waiting(
            RaftCommand.ClientCommand entry,
            Executor from,
            CompletableFuture<ApplyResult> outcome) {}

    /**
     * @param group proposes an entry; never throws
     * @param inStore the same one for all regions
     */
    ProposalBatcher(
            Function<RaftCommand, CompletableFuture<ApplyResult>> group, ProposalLimiter inStore) {
        this.group = group;
        this.inStore = inStore;
    }

    /**
     * Proposes a client's entry.
     *
     * @param soon runs tasks once its thread has seen what else has come; or at once, then the
     *     entry goes alone
     * @return completed by {@code soon} as well, together with those of others that came from there
     * @throws Error if the caller's stack is full, say; then the entry is not proposed
     */
    CompletableFuture<ApplyResult> add(RaftCommand.ClientCommand entry, Executor soon) {
        CompletableFuture<ApplyResult> outcome = new CompletableFuture<>();
        Waiting added = new Waiting(entry, soon, outcome);
        waiting.add(added);
        if (!woken.get() && woken.compareAndSet(false, true)) {
            try {
                run(soon, this::drain);
            } catch (Error e) {
                woken.set(false); // the next one sees to those who have come meanwhile
                if (takeBack(added)) {
                    throw e;
                }
            }
        }
        return outcome;
    }

    private static void run(Executor where, Runnable task) {
        try {
            where.execute(task);
        } catch (RejectedExecutionException closed) {
            task.run();
        }
    }

    private void drain() {
        woken.set(false); // before looking: who comes later wakes again
        while (!waiting.isEmpty() && inStore.tryAcquire(this)) {
            propose();
        }
        if (needsTurn() && turnComes.compareAndSet(false, true)) {
            try {
                inStore.schedule(this::takeTurn);
            } catch (Error e) {
                turnComes.set(false);
                throw e;
            }
        }
    }

    /** Whether something waits, and is not left to the end of an entry of the region. */
    private boolean needsTurn() {
        return !waiting.isEmpty() && (underWay.get() == 0 || inStore.hasCapacity());
    }

    private void takeTurn() {
        turnComes.set(false); // before looking, as above
        while (needsTurn()) {
            inStore.acquire(this);
            propose();
        }
    }

    private void end() {
        underWay.decrementAndGet();
        inStore.release();
    }

    /** Whether it was not proposed yet, and is not any more. */
    private synchronized boolean takeBack(Waiting added) {
        return waiting.remove(added);
    }

    /** Takes what comes next, or nothing if it throws. */
    private synchronized List<Waiting> together() {
        List<Waiting> together = new ArrayList<>();
        int bytes = 0;
        for (Waiting next : waiting) {
            bytes += RaftCommandCodec.sizeOf(next.entry());
            if (!together.isEmpty() && (together.size() == MAX_PARTS || bytes > MAX_BYTES)) {
                break;
            }
            together.add(next);
        }
        for (int i = 0; i < together.size(); i++) {
            waiting.remove();
        }
        return together;
    }

    /** Of an entry that counts in the store. */
    private void propose() {
        underWay.incrementAndGet();
        List<Waiting> together;
        try {
            together = together();
        } catch (Error e) {
            end();
            throw e;
        }
        if (together.isEmpty()) { // someone else was faster
            end();
            return;
        }
        try {
            CompletableFuture<ApplyResult> outcome = proposed(together);
            boolean atOnce = outcome.isDone(); // refused; who drains goes on by itself
            outcome.whenComplete((applied, failure) -> {
                end();
                try {
                    if (!atOnce) {
                        drain(); // first: who waits for an answer has others to wait for the disk
                    }
                } finally {
                    endAll(together, applied, failure);
                }
            });
        } catch (Error e) { // before there was anybody to tell
            end();
            endAll(together, null, e);
        }
    }

    /** What is thrown, for want of memory say, fails these writes and holds up no others. */
    private CompletableFuture<ApplyResult> proposed(List<Waiting> together) {
        try {
            return group.apply(
                    together.size() == 1
                            ? together.get(0).entry()
                            : new RaftCommand.Batch(
                                    together.stream().map(Waiting::entry).toList()));
        } catch (RuntimeException | Error e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    /** Those that came from one place are told there together, so that their answers leave so. */
    private static void endAll(
            List<Waiting> together, @Nullable ApplyResult applied, @Nullable Throwable failure) {
        int next;
        for (int i = 0; i < together.size(); i = next) {
            Executor from = together.get(i).from();
            next = i + 1;
            while (next < together.size() && together.get(next).from() == from) {
                next++;
            }
            int first = i;
            int end = next;
            run(from, () -> end(together, first, end, applied, failure));
        }
    }

    private static void end(
            List<Waiting> together,
            int first,
            int end,
            @Nullable ApplyResult applied,
            @Nullable Throwable failure) {
        for (int i = first; i < end; i++) {
            CompletableFuture<ApplyResult> outcome = together.get(i).outcome();
            if (failure != null) {
                outcome.completeExceptionally(failure);
            } else {
                outcome.complete(
                        applied instanceof ApplyResult.Batch(var parts) ? parts.get(i) : applied);
            }
        }
    }
}

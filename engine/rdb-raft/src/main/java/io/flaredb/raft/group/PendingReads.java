package io.flaredb.raft.group;

import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.RaftFailure;
import io.flaredb.runtime.RejectionReason;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * The reads of one replica that wait for their read index, or for the replica to apply it.
 * Thread-safe. No method blocks.
 */
final class PendingReads {
    /** Callers batch their reads, so only a stalled replica reaches this limit. */
    private static final int MAX_READS = 1_024;

    private final Set<Read> reads = ConcurrentHashMap.newKeySet();

    private record Read(
            CompletableFuture<Long> index,
            LongSupplier appliedIndex,
            long deadlineNanos,
            CompletableFuture<Long> result) {}

    /**
     * Starts a read, and returns its index once that is applied.
     *
     * @param readIndex starts to determine the read index
     */
    CompletableFuture<Long> add(
            Supplier<CompletableFuture<Long>> readIndex,
            LongSupplier appliedIndex,
            Duration timeout) {
        if (reads.size() >= MAX_READS) {
            return CompletableFuture.failedFuture(
                    new GroupBusyException(
                            MAX_READS + " reads are waiting", RejectionReason.RAFT_QUEUE));
        }
        Read read =
                new Read(
                        readIndex.get(),
                        appliedIndex,
                        System.nanoTime() + timeout.toNanos(),
                        new CompletableFuture<>());
        reads.add(read);
        read.index()
                .whenComplete((index, failure) -> {
                    if (failure == null) {
                        completeIfApplied(read);
                    } else {
                        fail(read, failure);
                    }
                });
        return read.result();
    }

    /** Completes the reads whose index has been applied. */
    void onApplied() {
        if (!reads.isEmpty()) {
            reads.forEach(this::completeIfApplied);
        }
    }

    /** Ends the reads that have timed out, and those that a snapshot has served. */
    void sweep() {
        onApplied();
        long now = System.nanoTime();
        for (Read read : reads) {
            if (now - read.deadlineNanos() > 0) {
                fail(read, new GroupBusyException("the read timed out", RejectionReason.NO_QUORUM));
            }
        }
    }

    void failAll(RaftFailure failure) {
        reads.forEach(read -> fail(read, failure));
    }

    private void completeIfApplied(Read read) {
        if (read.index().state() == Future.State.SUCCESS
                && read.index().resultNow() <= read.appliedIndex().getAsLong()
                && reads.remove(read)) {
            read.result().complete(read.index().resultNow());
        }
    }

    private void fail(Read read, Throwable failure) {
        if (reads.remove(read)) {
            read.result().completeExceptionally(failure);
        }
    }
}

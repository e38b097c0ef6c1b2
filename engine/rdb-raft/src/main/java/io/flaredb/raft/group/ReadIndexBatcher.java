package io.flaredb.raft.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.net.flow.Futures;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Shares one ReadIndex request among concurrent reads. Reads that arrive while a request is in
 * flight are batched for the next one. A read never joins an earlier request, whose index could be
 * stale. Thread-safe.
 */
public final class ReadIndexBatcher {
    private final Supplier<CompletableFuture<Long>> readIndex;

    @GuardedBy("this")
    private boolean inFlight;

    @GuardedBy("this")
    private @Nullable CompletableFuture<Long> nextBatch; // null if no read is waiting

    /**
     * Creates a batcher.
     *
     * @param readIndex sends a ReadIndex request; must not throw
     */
    public ReadIndexBatcher(Supplier<CompletableFuture<Long>> readIndex) {
        this.readIndex = readIndex;
    }

    /** Returns the result of a request that is sent now or later. The future is shared. */
    public CompletableFuture<Long> join() {
        CompletableFuture<Long> batch;
        synchronized (this) {
            if (inFlight) {
                batch = nextBatch;
                if (batch == null) {
                    batch = new CompletableFuture<>();
                    nextBatch = batch;
                }
                return batch;
            }
            inFlight = true;
            batch = new CompletableFuture<>();
        }
        send(batch);
        return batch;
    }

    private void send(CompletableFuture<Long> batch) {
        readIndex
                .get()
                .whenComplete((index, failure) -> {
                    sendNextBatch(); // first, so that the next request overlaps with these reads
                    Futures.complete(batch, index, failure);
                });
    }

    private void sendNextBatch() {
        CompletableFuture<Long> next;
        synchronized (this) {
            next = nextBatch;
            nextBatch = null;
            inFlight = next != null;
        }
        if (next != null) {
            send(next);
        }
    }
}

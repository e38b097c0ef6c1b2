package io.flaredb.client.internal.spi;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Passes the responses of a stream, followed by its failure, to one reader. The producer bounds the
 * queue by sending only on request. Thread-safe.
 */
public final class ResponseQueue<R> {
    @GuardedBy("this")
    private final Queue<R> responses = new ArrayDeque<>(2);

    @GuardedBy("this")
    private @Nullable CompletableFuture<R> reader;

    @GuardedBy("this")
    private @Nullable Throwable failure;

    /** Returns the future of the next response. The previous future must be complete. */
    public synchronized CompletableFuture<R> next() {
        R response = responses.poll();
        if (response != null) {
            return CompletableFuture.completedFuture(response);
        }
        if (failure != null) {
            return CompletableFuture.failedFuture(failure);
        }
        reader = new CompletableFuture<>();
        return reader;
    }

    /** Returns whether the reader is waiting for a response. */
    public synchronized boolean hasWaitingReader() {
        return reader != null;
    }

    /** Adds a response, unless the stream has failed. */
    public void add(R response) {
        CompletableFuture<R> waiting;
        synchronized (this) {
            waiting = reader;
            reader = null;
            if (waiting == null && failure == null) {
                responses.add(response);
            }
        }
        if (waiting != null) {
            waiting.complete(response);
        }
    }

    /** Ends the stream after the queued responses. Only the first call has an effect. */
    public void fail(Throwable cause) {
        CompletableFuture<R> waiting;
        synchronized (this) {
            waiting = reader;
            reader = null;
            if (failure == null) {
                failure = cause;
            }
        }
        if (waiting != null) {
            waiting.completeExceptionally(cause);
        }
    }
}

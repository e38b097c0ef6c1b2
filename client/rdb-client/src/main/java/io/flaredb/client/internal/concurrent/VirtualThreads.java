package io.flaredb.client.internal.concurrent;

import com.google.common.base.Throwables;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.net.flow.Futures;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ThreadFactory;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Gatherers;
import org.jspecify.annotations.Nullable;

/**
 * Runs sequential code on top of the asynchronous transport. The code has its own virtual thread,
 * so it blocks no event loop, and an interrupt of the application's thread does not reach it.
 */
public final class VirtualThreads {
    private static final ThreadFactory THREADS = Thread.ofVirtual().name("flaredb-admin").factory();

    private VirtualThreads() {}

    /** Runs blocking code on a new virtual thread. */
    public static <T extends @Nullable Object> CompletableFuture<T> start(Supplier<T> code) {
        return CompletableFuture.supplyAsync(code, task -> THREADS.newThread(task).start());
    }

    /** Applies a blocking function to all items concurrently, and keeps their order. */
    public static <T, R> List<R> mapAll(List<T> items, Function<T, R> function) {
        return items.stream()
                .gather(Gatherers.mapConcurrent(Math.max(1, items.size()), function))
                .toList();
    }

    /**
     * Waits for a future that has a deadline, and ignores interrupts. Throws an unchecked failure
     * as it is, and a checked one in a {@link CompletionException}.
     */
    @CanIgnoreReturnValue
    public static <T extends @Nullable Object> T join(CompletableFuture<T> future) {
        try {
            return future.join();
        } catch (CompletionException e) {
            Throwables.throwIfUnchecked(Futures.unwrap(e));
            throw e;
        }
    }
}

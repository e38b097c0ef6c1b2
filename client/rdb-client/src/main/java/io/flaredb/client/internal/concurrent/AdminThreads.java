package io.flaredb.client.internal.concurrent;

import com.google.common.base.Throwables;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.net.flow.Futures;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadFactory;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Runs sequential code on top of the asynchronous transport. The code has its own thread, so it
 * blocks no event loop, and an interrupt of the application's thread does not reach it.
 *
 * <p>The threads are not virtual. A first request loads many classes, and a virtual thread is
 * pinned while it loads a class. On JDK 25, the pinned threads can occupy all carriers while they
 * wait for a monitor for which an unmounted virtual thread is next in line. Class loading then
 * stops in the whole JVM.
 */
public final class AdminThreads {
    private static final ThreadFactory THREADS =
            Thread.ofPlatform().daemon().name("flaredb-admin").factory();

    private AdminThreads() {}

    /** Runs blocking code on a new thread. */
    public static <T extends @Nullable Object> CompletableFuture<T> start(Supplier<T> code) {
        return CompletableFuture.supplyAsync(code, task -> THREADS.newThread(task).start());
    }

    /** Applies a blocking function to each of a few items concurrently, and keeps their order. */
    public static <T, R> List<R> mapAll(List<T> items, Function<T, R> function) {
        var results = items.stream().map(item -> start(() -> function.apply(item))).toList();
        return results.stream().map(AdminThreads::join).toList();
    }

    /**
     * Runs a blocking action for each item, with bounded concurrency, and waits for all of them.
     */
    public static <T> void forEach(List<T> items, int concurrency, Consumer<T> action) {
        try (var pool = Executors.newFixedThreadPool(concurrency, THREADS)) {
            join(
                    Futures.forEach(
                            items,
                            item -> CompletableFuture.runAsync(() -> action.accept(item), pool)));
        }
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

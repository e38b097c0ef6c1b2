package io.flaredb.cli.bench;

import io.flaredb.bench.load.Sleeper;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.IntFunction;

/** Sends the requests that prepare a benchmark, and waits between its phases. */
final class BenchRequests {
    private static final int IN_FLIGHT = 256;

    private BenchRequests() {}

    /** Sends {@code count} requests, a bounded number at a time, and throws the first failure. */
    static void runAll(int count, IntFunction<CompletableFuture<?>> request) {
        Queue<CompletableFuture<?>> inFlight = new ArrayDeque<>();
        for (int i = 0; i < count; i++) {
            if (inFlight.size() == IN_FLIGHT) {
                join(inFlight.remove());
            }
            inFlight.add(request.apply(i));
        }
        inFlight.forEach(BenchRequests::join);
    }

    /** Waits for a future, and throws its failure. */
    static void join(CompletableFuture<?> future) {
        try {
            future.join();
        } catch (CompletionException e) {
            throw e.getCause() instanceof RuntimeException failure ? failure : e;
        }
    }

    /** Waits, unless the duration is negative. */
    static void sleep(Duration duration) {
        try {
            Sleeper.until(System.nanoTime() + duration.toNanos());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CommandException(ExitCode.FAILED, "interrupted");
        }
    }
}

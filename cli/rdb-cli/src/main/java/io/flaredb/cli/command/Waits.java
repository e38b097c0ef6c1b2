package io.flaredb.cli.command;

import com.google.common.base.Throwables;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Waits for a future in a command. A failure is rethrown as it is, so that it sets the exit code.
 */
public final class Waits {
    private Waits() {}

    public static void await(CompletableFuture<?> future) throws InterruptedException {
        await(future, ChronoUnit.FOREVER.getDuration());
    }

    /** Also returns when the time has passed, so the caller must check the state. */
    public static void await(CompletableFuture<?> future, Duration limit)
            throws InterruptedException {
        try {
            future.get(TimeUnit.NANOSECONDS.convert(limit), TimeUnit.NANOSECONDS);
        } catch (TimeoutException e) {
            // The caller checks the state.
        } catch (ExecutionException e) {
            Throwables.throwIfUnchecked(Objects.requireNonNull(e.getCause()));
            throw new CompletionException(e.getCause());
        }
    }
}

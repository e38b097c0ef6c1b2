package io.flaredb.server.admission;

import io.flaredb.net.flow.Futures;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Keeps a user from filling a Raft log with entries that are slow to apply. A user has one such
 * write in flight. After a slow one, the user pauses for the same time, so that the writes of
 * others catch up. Thread-safe.
 */
public final class ExpensiveWriteLimiter {
    private static final long MIN_BACKOFF_NANOS = TimeUnit.MILLISECONDS.toNanos(20);
    private static final long SLOW_NANOS = TimeUnit.MILLISECONDS.toNanos(250);
    private static final long MAX_WAIT_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final LongSupplier nanoClock;

    // By user; guarded by this.
    private final Map<String, Long> startNanos = new HashMap<>();
    private final Map<String, Long> pauseEndNanos = new HashMap<>();

    public ExpensiveWriteLimiter(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
    }

    /** Starts a write, or throws ServerIsBusy with the expected wait as its backoff. */
    public <T> CompletableFuture<T> start(String user, Supplier<CompletableFuture<T>> write) {
        long start = acquire(user);
        return Futures.started(write).whenComplete((unused, unused2) -> release(user, start));
    }

    private synchronized long acquire(String user) {
        long now = nanoClock.getAsLong();
        pauseEndNanos.values().removeIf(end -> end - now <= 0);
        Long pauseEnd = pauseEndNanos.get(user);
        if (pauseEnd != null) {
            throw busy(pauseEnd - now);
        }
        Long running = startNanos.putIfAbsent(user, now);
        if (running != null) {
            throw busy(now - running);
        }
        return now;
    }

    private synchronized void release(String user, long start) {
        long now = nanoClock.getAsLong();
        startNanos.remove(user);
        if (now - start >= SLOW_NANOS) {
            pauseEndNanos.put(user, now + Math.min(now - start, MAX_WAIT_NANOS));
        }
    }

    private static RegionException busy(long waitNanos) {
        return RegionErrors.serverIsBusy(
                Duration.ofNanos(Math.clamp(waitNanos, MIN_BACKOFF_NANOS, MAX_WAIT_NANOS)),
                "the user's previous expensive write is in progress");
    }
}

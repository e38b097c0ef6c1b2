package io.flaredb.examples;

import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.typed.Codec;
import io.flaredb.client.typed.TypedKv;
import java.time.Duration;

/** Allows each user a number of requests per window, across all processes. Thread-safe. */
final class RateLimiter {
    private final TypedKv<Long> counters;
    private final long limit;
    private final Duration window;

    RateLimiter(FlareDb db, long limit, Duration window) {
        this.counters = db.typed("examples/limits/", Codec.LONG);
        this.limit = limit;
        this.window = window;
    }

    /** A user's first request starts the window, and later ones do not extend it. */
    boolean tryAcquire(String user) {
        return counters.increment(user, 1, Expiry.afterIfCreated(window)).value() <= limit;
    }
}

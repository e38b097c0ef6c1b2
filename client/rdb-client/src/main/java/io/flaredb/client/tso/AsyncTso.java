package io.flaredb.client.tso;

import io.flaredb.client.AsyncRawKv;
import java.util.concurrent.CompletableFuture;

/** The non-blocking form of {@link Tso}. Its futures behave like those of {@link AsyncRawKv}. */
public interface AsyncTso {
    /** See {@link Tso#next()}. */
    CompletableFuture<Long> next();

    /** See {@link Tso#next(int)}. */
    CompletableFuture<TimestampRange> next(int count);
}

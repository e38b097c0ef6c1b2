package io.flaredb.client.watch;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AsyncRawKv;
import java.util.concurrent.CompletableFuture;

/**
 * The non-blocking form of {@link Watches}. Its futures behave like those of {@link AsyncRawKv}.
 * Cancelling a future closes its watch.
 */
public interface AsyncWatches {
    /** See {@link Watches#watch(KeyRange, WatchOptions, WatchListener)}. */
    CompletableFuture<Watch> watch(KeyRange range, WatchOptions options, WatchListener listener);

    /** See {@link Watches#watch(KeyRange, WatchListener)}. */
    default CompletableFuture<Watch> watch(KeyRange range, WatchListener listener) {
        return watch(range, WatchOptions.DEFAULT, listener);
    }

    /** See {@link Watches#watch(Bytes, WatchOptions, WatchListener)}. */
    CompletableFuture<Watch> watch(Bytes key, WatchOptions options, WatchListener listener);

    /** See {@link Watches#watch(Bytes, WatchListener)}. */
    default CompletableFuture<Watch> watch(Bytes key, WatchListener listener) {
        return watch(key, WatchOptions.DEFAULT, listener);
    }
}

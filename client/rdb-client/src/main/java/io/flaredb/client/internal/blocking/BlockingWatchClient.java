package io.flaredb.client.internal.blocking;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.operation.AsyncWatchClient;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.client.watch.Watches;
import java.util.concurrent.Flow;

/** Implements {@link Watches} by waiting for the futures of {@link AsyncWatches}. Thread-safe. */
public final class BlockingWatchClient implements Watches {
    private final AsyncWatchClient direct;
    private final AsyncWatchClient async;

    public BlockingWatchClient(AsyncWatchClient direct, AsyncWatchClient async) {
        this.direct = direct;
        this.async = async;
    }

    @Override
    public Watch watch(KeyRange range, WatchOptions options, WatchListener listener) {
        return FutureWaiter.resource(direct.watch(range, options, listener), Watch::close);
    }

    @Override
    public Watch watch(Bytes key, WatchOptions options, WatchListener listener) {
        return FutureWaiter.resource(direct.watch(key, options, listener), Watch::close);
    }

    @Override
    public Flow.Publisher<WatchEvent> publisher(KeyRange range, WatchOptions options) {
        return async.publisher(range, options);
    }

    @Override
    public AsyncWatches async() {
        return async;
    }
}

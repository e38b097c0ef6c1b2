package io.flaredb.client.internal.operation;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.spi.WatchTransport;
import io.flaredb.client.internal.watcher.RangeWatcher;
import io.flaredb.client.internal.watcher.WatchManager;
import io.flaredb.client.internal.watcher.WatchSubscription;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.client.watch.WatchOptions;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Flow;

/**
 * Implements {@link AsyncWatches}. A watch counts as an operation until it is established.
 * Thread-safe.
 */
public final class AsyncWatchClient implements AsyncWatches {
    private final WatchManager manager;
    private final WatchTransport transport;
    private final OperationRunner runner;

    public AsyncWatchClient(
            WatchManager manager, WatchTransport transport, OperationRunner runner) {
        this.manager = manager;
        this.transport = transport;
        this.runner = runner;
    }

    /** Creates a client that opens its streams with the transport of the manager. */
    public AsyncWatchClient(WatchManager manager, OperationRunner runner) {
        this(manager, manager.transport(), runner);
    }

    @Override
    public CompletableFuture<Watch> watch(
            KeyRange range, WatchOptions options, WatchListener listener) {
        return start(
                manager.newWatcher(transport, range, options, listener),
                () -> ArgumentValidator.checkRange(range));
    }

    @Override
    public CompletableFuture<Watch> watch(Bytes key, WatchOptions options, WatchListener listener) {
        return start(
                manager.newWatcher(transport, new KeyRange(key, key.next()), options, listener),
                () -> ArgumentValidator.checkKey(key));
    }

    /** See {@link io.flaredb.client.watch.Watches#publisher}. */
    public Flow.Publisher<WatchEvent> publisher(KeyRange range, WatchOptions options) {
        Objects.requireNonNull(range, "range");
        Objects.requireNonNull(options, "options");
        return subscriber ->
                WatchSubscription.subscribe(
                        subscriber,
                        consumer -> manager.newWatcher(transport, range, options, consumer),
                        watcher -> start(watcher, () -> ArgumentValidator.checkRange(range)));
    }

    private CompletableFuture<Watch> start(RangeWatcher watcher, Runnable validation) {
        CompletableFuture<Watch> result =
                runner.start(
                        "watch",
                        deadline -> {
                            validation.run();
                            return watcher.start(deadline);
                        });
        result.whenComplete((watch, error) -> {
            if (error != null) { // includes a cancellation by the caller
                watcher.close();
            }
        });
        return result;
    }
}

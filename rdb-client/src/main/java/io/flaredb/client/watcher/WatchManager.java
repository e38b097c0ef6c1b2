package io.flaredb.client.watcher;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.concurrent.Futures;
import io.flaredb.client.concurrent.Timer;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.client.spi.Backend;
import io.flaredb.client.spi.WatchTransport;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.client.watch.WatchOptions;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Creates the watchers of one client, and owns the threads that run them. Thread-safe. */
public final class WatchManager implements AutoCloseable {
    private final Backend backend;
    private final Timer timer;
    private final ClientMetrics metrics;
    private final Set<RangeWatcher> running = ConcurrentHashMap.newKeySet();
    private final ThreadPoolExecutor threads;
    private volatile boolean closed;

    private WatchManager(
            Backend backend, Timer timer, ClientMetrics metrics, ThreadPoolExecutor threads) {
        this.backend = backend;
        this.timer = timer;
        this.metrics = metrics;
        this.threads = threads;
        threads.allowCoreThreadTimeOut(true);
    }

    /**
     * Creates a manager for listeners that may block. A watcher uses one thread while it has work,
     * and none while it is idle. A fixed number of threads would let blocked listeners delay the
     * other watches. No thread starts before the first watch.
     */
    public static WatchManager forBlockingListeners(
            Backend backend, Timer timer, ClientMetrics metrics) {
        return new WatchManager(
                backend,
                timer,
                metrics,
                newPool("flaredb-watch", 0, Integer.MAX_VALUE, new SynchronousQueue<>()));
    }

    /**
     * Creates a manager for listeners that never block. Its watchers share at most one thread per
     * CPU core. The queue of these threads holds at most one task per watcher.
     */
    public static WatchManager forNonBlockingListeners(
            Backend backend, Timer timer, ClientMetrics metrics) {
        int cores = Runtime.getRuntime().availableProcessors();
        return new WatchManager(
                backend,
                timer,
                metrics,
                newPool("proxy-watch", cores, cores, new LinkedBlockingQueue<>()));
    }

    private static ThreadPoolExecutor newPool(
            String name, int coreThreads, int maxThreads, BlockingQueue<Runnable> queue) {
        return new ThreadPoolExecutor(
                coreThreads,
                maxThreads,
                1,
                TimeUnit.MINUTES,
                queue,
                task -> {
                    Thread thread = new Thread(task, name);
                    thread.setDaemon(true);
                    return thread;
                });
    }

    /**
     * Creates a watcher that has not been started.
     *
     * @param listener may be a {@link WatchConsumer}
     */
    public RangeWatcher newWatcher(KeyRange range, WatchOptions options, WatchListener listener) {
        return newWatcher(backend.watches(), range, options, listener);
    }

    /** Creates a watcher that opens its streams with another transport than the backend's. */
    public RangeWatcher newWatcher(
            WatchTransport transport,
            KeyRange range,
            WatchOptions options,
            WatchListener listener) {
        return new RangeWatcher(this, transport, range, options, listener);
    }

    Backend backend() {
        return backend;
    }

    Timer timer() {
        return timer;
    }

    ClientMetrics metrics() {
        return metrics;
    }

    void execute(Runnable task) {
        Futures.dispatch(threads, task);
    }

    /** Returns whether a watcher is waiting for a thread. */
    boolean hasWaitingWatchers() {
        return !threads.getQueue().isEmpty();
    }

    void register(RangeWatcher watcher) {
        running.add(watcher);
        metrics.watchStarted();
        if (closed) { // close() may have missed this watcher
            failAsClosed(watcher);
        }
    }

    void unregister(RangeWatcher watcher) {
        if (running.remove(watcher)) {
            metrics.watchEnded();
        }
    }

    private static void failAsClosed(RangeWatcher watcher) {
        watcher.fail(new RequestRejectedException("this client is closed"));
    }

    /** Fails all watches. Does not wait for their listeners. Idempotent. */
    @Override
    public void close() {
        closed = true;
        running.forEach(WatchManager::failAsClosed);
        threads.shutdown();
    }
}

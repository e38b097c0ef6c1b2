package io.flaredb.client.internal.watcher;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.concurrent.CallbackPool;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.WatchTransport;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import java.time.Duration;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** Creates the watchers of one client, and owns the threads that run them. Thread-safe. */
public final class WatchManager implements AutoCloseable {
    private static final int CLIENT_THREADS = 2;
    private static final int LISTENER_THREADS = 64;
    private static final Duration LISTENER_STALL_TIMEOUT = Duration.ofMillis(100);

    private final Backend backend;
    private final WatchTransport transport;
    private final Timer timer;
    private final ClientMetrics metrics;
    private final Set<RangeWatcher> running = ConcurrentHashMap.newKeySet();

    /** Runs the work that never blocks. The queue holds at most one task per watcher. */
    private final ThreadPoolExecutor threads;

    /** Null if no listener blocks. */
    private final @Nullable CallbackPool listenerThreads;

    private volatile boolean closed;

    /** Creates a manager that owns the given threads. Visible for the simulation. */
    public WatchManager(
            Backend backend,
            WatchTransport transport,
            Timer timer,
            ClientMetrics metrics,
            ThreadPoolExecutor threads,
            @Nullable CallbackPool listenerThreads) {
        this.backend = backend;
        this.transport = transport;
        this.timer = timer;
        this.metrics = metrics;
        this.threads = threads;
        this.listenerThreads = listenerThreads;
    }

    /**
     * Creates a manager for listeners that may block. A watcher uses one thread while it has work,
     * and none while it is idle. No thread starts before the first watch.
     */
    public static WatchManager forBlockingListeners(
            Backend backend, Timer timer, ClientMetrics metrics) {
        return new WatchManager(
                backend,
                backend.watches(),
                timer,
                metrics,
                newPool("flaredb-watch-setup", CLIENT_THREADS),
                new CallbackPool("flaredb-watch", LISTENER_THREADS, LISTENER_STALL_TIMEOUT, timer));
    }

    /** Creates a manager for the watches of locks, which must not wait behind the application's. */
    public static WatchManager forLocks(Backend backend, Timer timer, ClientMetrics metrics) {
        return new WatchManager(
                backend,
                backend.lockWatches(),
                timer,
                metrics,
                newPool("flaredb-lock-watch", 1),
                null);
    }

    /**
     * Creates a manager for listeners that never block. Its watchers share at most one thread per
     * CPU core.
     */
    public static WatchManager forNonBlockingListeners(
            Backend backend, Timer timer, ClientMetrics metrics) {
        int cores = Runtime.getRuntime().availableProcessors();
        return new WatchManager(
                backend, backend.watches(), timer, metrics, newPool("proxy-watch", cores), null);
    }

    private static ThreadPoolExecutor newPool(String name, int size) {
        var pool =
                new ThreadPoolExecutor(
                        size,
                        size,
                        1,
                        TimeUnit.MINUTES,
                        new LinkedBlockingQueue<>(),
                        Thread.ofPlatform().daemon().name(name).factory());
        pool.allowCoreThreadTimeOut(true);
        return pool;
    }

    /**
     * Creates a watcher that has not been started.
     *
     * @param listener may be a {@link WatchConsumer}
     */
    public RangeWatcher newWatcher(
            WatchTransport transport,
            KeyRange range,
            WatchOptions options,
            WatchListener listener) {
        return new RangeWatcher(this, transport, range, options, listener);
    }

    public WatchTransport transport() {
        return transport;
    }

    /** Returns the threads for the application's listeners. Only a manager for those has them. */
    public Executor listenerThreads() {
        return Objects.requireNonNull(listenerThreads);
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

    boolean mayBlock(WatchListener listener) {
        return listenerThreads != null && !(listener instanceof NonBlockingListener);
    }

    void execute(Runnable task, boolean mayBlock) {
        Futures.dispatch(mayBlock ? listenerThreads() : threads, task);
    }

    /** Returns whether a watcher is waiting for a thread of the given kind. */
    boolean hasWaitingWatchers(boolean mayBlock) {
        return mayBlock
                ? Objects.requireNonNull(listenerThreads).hasBacklog()
                : !threads.getQueue().isEmpty();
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
        if (listenerThreads != null) {
            listenerThreads.close();
        }
    }
}

package io.flaredb.raft.jraft;

import io.flaredb.raft.scheduler.LimitedExecutor;
import io.flaredb.raft.scheduler.RaftScheduler;
import io.flaredb.shaded.jraft.storage.impl.LogManagerImpl;
import io.flaredb.shaded.jraft.storage.snapshot.SnapshotExecutorImpl;
import io.flaredb.shaded.jraft.util.ThreadPoolsFactory;
import io.flaredb.shaded.jraft.util.concurrent.DefaultFixedThreadsExecutorGroup;
import io.flaredb.shaded.jraft.util.concurrent.ExecutorChooserFactory.ExecutorChooser;
import io.flaredb.shaded.jraft.util.concurrent.FixedThreadsExecutorGroup;
import io.flaredb.shaded.jraft.util.concurrent.SingleThreadExecutor;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The threads that all groups of the process share.
 *
 * <p>The library's own pools have no queue: under load they reject, and a task that is rejected
 * after its entries are in memory leaves a hole in the group's log for good. So groups get this
 * pool, whose queue has no bound (what is put there is bounded by the proposals and messages in
 * flight), and the pools that cannot be replaced may grow. Should a task be rejected all the same,
 * every store of the process is told and must stop.
 *
 * <p>The library keeps one map from group to pool for the process and never forgets an entry, which
 * is why this is static.
 */
public final class JRaftExecutors {
    private static final Logger LOG = LoggerFactory.getLogger(JRaftExecutors.class);
    private static final int SHARED_THREADS = 8;

    /** Their inner classes have other nests: the library is compiled for Java 8. */
    private static final String SNAPSHOTS = SnapshotExecutorImpl.class.getName();

    private static final Set<String> REGISTERED = ConcurrentHashMap.newKeySet();
    private static final List<Consumer<Throwable>> STORES = new CopyOnWriteArrayList<>();
    private static final ThreadPoolExecutor SHARED = new Pool("raft-shared", SHARED_THREADS);
    private static final ThreadPoolExecutor FLUSHES = new Pool("raft-flush", 1);
    private static final FixedThreadsExecutorGroup REPLIES =
            new DefaultFixedThreadsExecutorGroup(
                    new SingleThreadExecutor[0], new OneForEachFollower());

    /** Of a group: one that is held up holds up no others. */
    private static final class OneForEachFollower implements ExecutorChooser {
        @Override
        public SingleThreadExecutor next() {
            return new Replies(new LimitedExecutor(1));
        }

        @Override
        public SingleThreadExecutor select(int index) {
            return next();
        }
    }

    /** In the order in which they come. */
    private record Replies(LimitedExecutor lane) implements SingleThreadExecutor {
        @Override
        public void execute(Runnable task) {
            lane.execute(task);
        }

        @Override
        public boolean shutdownGracefully() {
            return true; // it belongs to all groups
        }

        @Override
        public boolean shutdownGracefully(long timeout, TimeUnit unit) {
            return true;
        }
    }

    private JRaftExecutors() {}

    /** Must be called before a group of this name is started. */
    public static void serve(String group) {
        serve(group, SHARED);
    }

    /** The same with a pool of its own, which the group keeps: the first one counts. */
    static void serve(String group, ThreadPoolExecutor pool) {
        if (REGISTERED.add(group)) {
            ThreadPoolsFactory.registerThreadPool(group, pool);
        }
    }

    /** Work of ours that waits for a disk or a lock of the library. */
    public static void execute(Runnable task) {
        SHARED.execute(task);
    }

    /**
     * Flushes records, which regions do one after the other in any case: many that wait for their
     * turn must not keep others from replicating.
     */
    public static void flush(Runnable task) {
        FLUSHES.execute(task);
    }

    /** Takes followers' answers, those of one in order. */
    public static FixedThreadsExecutorGroup replies() {
        return REPLIES;
    }

    /**
     * @param onFatal told when a task was rejected
     */
    public static void join(Consumer<Throwable> onFatal) {
        STORES.add(onFatal);
    }

    public static void leave(Consumer<Throwable> onFatal) {
        STORES.remove(onFatal);
    }

    /** What a pool that serves groups must do with a task it cannot take. */
    static void reject(Runnable task, ThreadPoolExecutor pool) {
        RejectedExecutionException e =
                new RejectedExecutionException(
                        "a task of a Raft group was rejected, its log may have a hole: " + pool);
        STORES.forEach(store -> store.accept(e));
        throw e;
    }

    private static ThreadFactory daemons(String name) {
        AtomicInteger made = new AtomicInteger();
        return task ->
                Thread.ofPlatform()
                        .daemon()
                        .name(name + "-" + made.incrementAndGet())
                        .unstarted(task);
    }

    private static final class Pool extends ThreadPoolExecutor {
        Pool(String name, int threads) {
            super(
                    threads,
                    threads,
                    0,
                    TimeUnit.SECONDS,
                    new LinkedBlockingQueue<>(),
                    daemons(name),
                    JRaftExecutors::reject);
            try {
                prestartAllCoreThreads(); // later there may be none to be had
            } catch (OutOfMemoryError e) {
                LOG.warn("no threads for the Raft library yet: {}", e.getMessage());
            }
        }

        /**
         * The thread that has appended an entry also sends it, to one follower after the other,
         * instead of waking a thread for each. Not at once, since it holds the group's lock here,
         * but before it writes the entry to its own log.
         *
         * <p>Only what the library's log hands over is run so, which is short: it sends entries
         * that are in memory, and puts its own end in its queue. All else gets a thread of the
         * pool: it may copy a region, call whoever has proposed something, or be waited for by its
         * caller. What notes a snapshot once its records are flushed waits while RocksDB does not
         * keep up, as flushing does.
         */
        @Override
        public Future<?> submit(Runnable task) {
            Class<?> from = task.getClass().getNestHost();
            if (from.getName().startsWith(SNAPSHOTS) && this != FLUSHES) {
                return FLUSHES.submit(task);
            }
            if (from == LogManagerImpl.class) {
                FutureTask<?> sending = new FutureTask<>(task, null);
                if (RaftScheduler.runAfterwards(sending)) {
                    return sending;
                }
            }
            return super.submit(task);
        }
    }
}

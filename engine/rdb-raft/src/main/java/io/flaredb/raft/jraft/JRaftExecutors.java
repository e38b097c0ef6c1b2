package io.flaredb.raft.jraft;

import io.flaredb.raft.HostRole;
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
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The thread pools shared by all Raft groups of one {@link HostRole} in the process. The pools are
 * bounded, so a stalled store would exhaust those that it shared with the placement driver.
 *
 * <p>JRaft's default pools have no queue and reject tasks under load. Rejecting a task whose
 * entries are already in memory leaves a permanent gap in the group's log. Groups therefore use a
 * pool with an unbounded queue, whose length is limited by the proposals and messages in flight.
 * The JRaft pools that cannot be replaced are allowed to grow. If a task is still rejected, every
 * store in the process is notified and must stop.
 *
 * <p>The state is static because JRaft keeps a process-wide map from group to pool and never
 * removes an entry.
 */
public final class JRaftExecutors {
    private static final Logger LOG = LoggerFactory.getLogger(JRaftExecutors.class);
    private static final int STORE_THREADS = 8;
    private static final int PD_THREADS = 3;

    /**
     * Matched by name prefix: JRaft is compiled for Java 8, so its inner classes have no common
     * nest host.
     */
    private static final String SNAPSHOT_EXECUTOR_CLASS = SnapshotExecutorImpl.class.getName();

    private static final Set<String> REGISTERED_GROUPS = ConcurrentHashMap.newKeySet();
    private static final List<Consumer<Throwable>> FATAL_ERROR_HANDLERS =
            new CopyOnWriteArrayList<>();
    private static final Map<HostRole, JRaftExecutors> BY_ROLE = new ConcurrentHashMap<>();
    private static final FixedThreadsExecutorGroup RESPONSE_EXECUTORS =
            new DefaultFixedThreadsExecutorGroup(
                    new SingleThreadExecutor[0], new PerFollowerChooser());

    /**
     * Gives each replicator its own executor, so that a blocked replicator does not delay the
     * others.
     */
    private static final class PerFollowerChooser implements ExecutorChooser {
        @Override
        public SingleThreadExecutor next() {
            return new ResponseExecutor(new LimitedExecutor(1));
        }

        @Override
        public SingleThreadExecutor select(int index) {
            return next();
        }
    }

    /** Processes one follower's responses in arrival order. */
    private record ResponseExecutor(LimitedExecutor delegate) implements SingleThreadExecutor {
        @Override
        public void execute(Runnable task) {
            delegate.execute(task);
        }

        @Override
        public boolean shutdownGracefully() {
            return true; // the underlying threads are shared by all groups
        }

        @Override
        public boolean shutdownGracefully(long timeout, TimeUnit unit) {
            return true;
        }
    }

    private final ThreadPoolExecutor flushes;
    private final ThreadPoolExecutor shared;

    private JRaftExecutors(String name, int threads) {
        flushes = new Pool(name + "-flush", 1, null);
        shared = new Pool(name + "-shared", threads, flushes);
    }

    /** Returns the pools of a role, and starts their threads on first use. */
    public static JRaftExecutors of(HostRole role) {
        return BY_ROLE.computeIfAbsent(
                role,
                unused ->
                        switch (role) {
                            case STORE -> new JRaftExecutors("raft", STORE_THREADS);
                            case PLACEMENT_DRIVER -> new JRaftExecutors("pd-raft", PD_THREADS);
                        });
    }

    /** Assigns the shared pool to a group. Must be called before the group starts. */
    public void registerGroup(String group) {
        registerGroup(group, shared);
    }

    /** Assigns a pool to a group. Only the first assignment has an effect. */
    static void registerGroup(String group, ThreadPoolExecutor pool) {
        if (REGISTERED_GROUPS.add(group)) {
            ThreadPoolsFactory.registerThreadPool(group, pool);
        }
    }

    /** Runs a task that may block on disk I/O or on a JRaft lock. */
    public void execute(Runnable task) {
        shared.execute(task);
    }

    /**
     * Runs a flush on the dedicated flush thread. Flushes are serialized anyway, and waiting
     * flushes must not occupy the threads that replication needs.
     */
    public void flush(Runnable task) {
        flushes.execute(task);
    }

    /** Returns the executors for AppendEntries responses, which preserve the order per follower. */
    public static FixedThreadsExecutorGroup responseExecutors() {
        return RESPONSE_EXECUTORS;
    }

    /** Registers a store's handler, which is called when a task is rejected. */
    public static void addFatalErrorHandler(Consumer<Throwable> onFatal) {
        FATAL_ERROR_HANDLERS.add(onFatal);
    }

    public static void removeFatalErrorHandler(Consumer<Throwable> onFatal) {
        FATAL_ERROR_HANDLERS.remove(onFatal);
    }

    /**
     * Reports a rejected task to every store as a fatal error. Every pool that runs Raft tasks must
     * use this rejection handler.
     */
    static void reject(Runnable task, ThreadPoolExecutor pool) {
        RejectedExecutionException e =
                new RejectedExecutionException(
                        "a Raft task was rejected, which may leave a gap in a Raft log: " + pool);
        FATAL_ERROR_HANDLERS.forEach(handler -> handler.accept(e));
        throw e;
    }

    private static final class Pool extends ThreadPoolExecutor {
        private final @Nullable ThreadPoolExecutor flushes; // null in the flush pool itself

        Pool(String name, int threads, @Nullable ThreadPoolExecutor flushes) {
            super(
                    threads,
                    threads,
                    0,
                    TimeUnit.SECONDS,
                    new LinkedBlockingQueue<>(),
                    Thread.ofPlatform().daemon().name(name + "-", 1).factory(),
                    JRaftExecutors::reject);
            this.flushes = flushes;
            try {
                prestartAllCoreThreads(); // thread creation may fail later
            } catch (OutOfMemoryError e) {
                LOG.warn("failed to prestart the Raft thread pool: {}", e.getMessage());
            }
        }

        /**
         * Routes a JRaft task according to the class that submitted it.
         *
         * <p>Tasks from the log manager are short: they send in-memory entries or enqueue a
         * shutdown event. They run on the thread that appended the entries, which avoids waking one
         * thread per follower. That thread holds the node's lock here, so it runs them after its
         * current handler and before it writes the entries to its own log.
         *
         * <p>Tasks from the snapshot executor save snapshot metadata. They block during a RocksDB
         * write stall, so they run on the flush thread.
         *
         * <p>All other tasks run on the pool, because they may transfer a snapshot, run a
         * proposer's callback, or be awaited by the caller.
         */
        @Override
        public Future<?> submit(Runnable task) {
            Class<?> submitter = task.getClass().getNestHost();
            if (submitter.getName().startsWith(SNAPSHOT_EXECUTOR_CLASS) && flushes != null) {
                return flushes.submit(task);
            }
            if (submitter == LogManagerImpl.class) {
                FutureTask<?> sendTask = new FutureTask<>(task, null);
                if (RaftScheduler.runAfterCurrentQueue(sendTask)) {
                    return sendTask;
                }
            }
            return super.submit(task);
        }
    }
}

package io.flaredb.server.admission;

import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import com.google.common.util.concurrent.Uninterruptibles;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A bounded thread pool for reads that may block on the disk. It uses daemon threads so that an
 * embedded store does not prevent JVM exit.
 *
 * <p>Clients are served in round-robin order. A client is a user, or else a connection. A user may
 * occupy three quarters of the threads. A read becomes <i>expensive</i> once it has reported {@link
 * #EXPENSIVE_BYTES}. Expensive reads may occupy half of the threads, and those of one client a
 * quarter. Any further one is stopped, and starts again in its turn. Thread-safe.
 */
public final class ReadPool implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(ReadPool.class);

    /** About 50 ms of work. */
    static final long EXPENSIVE_BYTES = 16 << 20;

    /** Detects the work that a read cannot report, such as skipping tombstones. */
    private static final long EXPENSIVE_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

    private static final int REPORTS_PER_CLOCK_READ = 8;

    /** Stops an expensive read that must wait. The pool catches it. */
    public static final class PostponedException extends RuntimeException {
        private static final long serialVersionUID = 1;

        private PostponedException() {
            super(null, null, false, false);
        }
    }

    /**
     * A client's scans have their own place in the queue, so that its other reads can pass them.
     */
    private record Scanner(Object client) {}

    private final TaskScheduler scheduler;
    private final ThreadPoolExecutor threads;
    private final ReadLimits limits;
    private final MemoryBudget budget;

    // Guarded by this. The executor's own queue has one call of runNext for each ready read.
    private final FairQueue<Task> ready = new FairQueue<>();
    private final FairQueue<Task> postponed = new FairQueue<>();
    private final Multiset<Object> runningExpensive = HashMultiset.create();
    private final Multiset<Object> runningScans = HashMultiset.create();
    private final Multiset<String> runningUsers = HashMultiset.create();
    private int unassigned; // the ready reads whose call has returned without a read
    private int readyScans;
    private long endedRuns;

    public ReadPool(TaskScheduler scheduler, ReadLimits limits) {
        this.scheduler = scheduler;
        this.limits = limits;
        this.budget = new MemoryBudget(HeapBudget.QUEUED_READS, limits.maxQueuedBytes());
        // The budget is exhausted before the queue is full.
        int maxReads = (int) (limits.maxQueuedBytes() / MemoryBudget.REQUEST_OVERHEAD_BYTES) + 1;
        this.threads = scheduler.newPool("read", limits.threads(), maxReads);
    }

    /**
     * Queues a short read of the store itself, like {@link #submit(CallerIdentity, int, Consumer)}.
     */
    public void submit(Runnable read) {
        submit(CallerIdentity.NODE, 0, _ -> read.run());
    }

    /**
     * Queues a read. Never blocks.
     *
     * @param requestBytes the memory that the read holds until it ends
     * @throws RegionException ServerIsBusy, if the memory budget is full or the pool is closed
     */
    public void submit(CallerIdentity caller, int requestBytes, Consumer<ReadProgress> read) {
        submit(new Task(caller, requestBytes, false, read));
    }

    /**
     * Like {@link #submit(CallerIdentity, int, Consumer)}, for a page of a scan or count. These may
     * occupy a quarter of the threads, because they use the CPU for long.
     */
    public void submitScan(CallerIdentity caller, int requestBytes, Consumer<ReadProgress> read) {
        submit(new Task(caller, requestBytes, true, read));
    }

    private void submit(Task task) {
        try {
            synchronized (this) {
                threads.execute(this::runNext);
                ready.add(task.client, task);
                readyScans += task.client instanceof Scanner ? 1 : 0;
            }
        } catch (RejectedExecutionException | OutOfMemoryError e) { // OOM: cannot create a thread
            task.memory.close();
            throw threads.isShutdown()
                    ? RegionErrors.serverIsBusy(RejectionReason.SHUTTING_DOWN)
                    : RegionErrors.serverIsBusy(
                            RejectionReason.READ_MEMORY,
                            "cannot start a thread for the read: " + e.getMessage());
        }
    }

    private void runNext() {
        for (Task task = takeFirst(); task != null; task = takeAfter(task)) {
            task.run();
        }
    }

    private synchronized @Nullable Task takeFirst() {
        unassigned++;
        return takeReady();
    }

    /** The end of a read may unblock one that no call of {@link #runNext} could take. */
    private synchronized @Nullable Task takeAfter(Task ended) {
        endedRuns++;
        runningUsers.remove(ended.user);
        runningScans.remove(ended.client);
        Task next = postponed.poll(client -> mayRun(client) && mayRunExpensive(client));
        if (next == null) {
            return takeReady();
        }
        next.becomeExpensive();
        runningUsers.add(next.user);
        return next;
    }

    private @Nullable Task takeReady() {
        Task next = unassigned == 0 ? null : ready.poll(this::mayRun);
        if (next != null) {
            unassigned--;
            if (next.client instanceof Scanner) {
                readyScans--;
                runningScans.add(next.client);
            }
            runningUsers.add(next.user);
        }
        return next;
    }

    private boolean mayRun(Object client) {
        if (client instanceof Scanner(Object owner)) {
            int maxScans = Math.max(2, limits.threads() / 4);
            return runningScans.size() < maxScans
                    && runningScans.count(client) < maxScans - 1
                    && mayRun(owner);
        }
        return !(client instanceof String user)
                || user.isEmpty()
                || runningUsers.count(user) < Math.max(1, limits.threads() * 3 / 4);
    }

    private boolean mayRunExpensive(Object client) {
        return runningExpensive.size() < Math.max(1, limits.threads() / 2)
                && runningExpensive.count(client) < Math.max(1, limits.threads() / 4);
    }

    /** Returns the number of expensive reads that are running or waiting. */
    public synchronized int expensiveReads() {
        return runningExpensive.size() + postponed.size();
    }

    /** One read. Confined to the thread that has taken it from a queue. */
    private final class Task implements ReadProgress {
        final String user;
        final Object client;
        final MemoryBudget.Reservation memory;
        final Consumer<ReadProgress> read;
        long workBytes;
        long startNanos;
        int reports;
        boolean isExpensive;

        Task(CallerIdentity caller, int requestBytes, boolean isScan, Consumer<ReadProgress> read) {
            this.user = caller.userName();
            Object owner =
                    user.isEmpty()
                            ? Objects.<Object>requireNonNullElse(caller.address(), user)
                            : user;
            this.client = isScan ? new Scanner(owner) : owner;
            this.memory = reserve(user, requestBytes);
            this.read = read;
        }

        void run() {
            startNanos = scheduler.nanoTime();
            try {
                read.accept(this);
            } catch (PostponedException _) {
                synchronized (ReadPool.this) {
                    postponed.add(client, this);
                }
                return;
            } catch (RuntimeException | Error e) { // postponed reads may depend on this thread
                log.error("a read failed unexpectedly", e);
            }
            memory.close();
            if (isExpensive) {
                synchronized (ReadPool.this) {
                    runningExpensive.remove(client);
                }
            }
        }

        @Override
        public void advance(long bytes) {
            if (!isExpensive) {
                workBytes += bytes;
                if (++reports % REPORTS_PER_CLOCK_READ == 0
                        && scheduler.nanoTime() - startNanos > EXPENSIVE_NANOS) {
                    workBytes = EXPENSIVE_BYTES;
                }
                if (workBytes >= EXPENSIVE_BYTES) {
                    becomeExpensive();
                }
            } else if (threads.isShutdown()) {
                throw RegionErrors.serverIsBusy(RejectionReason.SHUTTING_DOWN);
            }
        }

        void becomeExpensive() {
            synchronized (ReadPool.this) {
                if (!mayRunExpensive(client)) {
                    throw new PostponedException();
                }
                runningExpensive.add(client);
                isExpensive = true;
            }
        }
    }

    /**
     * Reserves memory for a read that waits in the queue or outside it.
     *
     * @throws RegionException ServerIsBusy, if the memory budget is exhausted
     */
    public MemoryBudget.Reservation reserve(String user, int requestBytes) {
        var reserved = budget.tryReserveRequest(user, requestBytes, false);
        if (reserved == null) {
            throw RegionErrors.serverIsBusy(RejectionReason.READ_MEMORY);
        }
        return reserved;
    }

    /**
     * Returns 0 if no read is waiting for a thread. Otherwise returns a positive number that
     * changes whenever a read completes.
     */
    public synchronized long backlogPosition() {
        return threads.getQueue().isEmpty() && unassigned <= readyScans ? 0 : endedRuns + 1;
    }

    private synchronized void dropQueued() {
        threads.getQueue().clear();
        unassigned = 0;
    }

    public ReadLimits limits() {
        return limits;
    }

    /**
     * Rejects new reads and waits up to {@code timeout} for accepted ones. After the timeout,
     * queued reads are dropped and running reads continue.
     */
    public void drain(Duration timeout) {
        threads.shutdown();
        try {
            if (!threads.awaitTermination(timeout.toNanos(), TimeUnit.NANOSECONDS)) {
                log.warn("dropping reads that are still queued {} after shutdown began", timeout);
                dropQueued();
            }
        } catch (InterruptedException e) {
            dropQueued();
            Thread.currentThread().interrupt();
        }
    }

    /** Waits uninterruptibly for accepted reads, and stops the threads. */
    @Override
    public void close() {
        threads.shutdown();
        Uninterruptibles.awaitTerminationUninterruptibly(threads);
    }
}

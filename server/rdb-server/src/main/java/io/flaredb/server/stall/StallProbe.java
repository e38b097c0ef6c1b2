package io.flaredb.server.stall;

import io.flaredb.net.flow.Futures;
import java.lang.management.GarbageCollectorMXBean;
import java.lang.management.ManagementFactory;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * Samples one resource that a store needs to serve clients. The resource is stalled once it has
 * made no progress in several consecutive samples.
 *
 * <p>A probe counts samples instead of measuring time. A pause of the whole process, however long,
 * therefore affects only one sample. Not thread-safe.
 */
public final class StallProbe {
    /** Long enough that a disk under heavy load is not considered stalled. */
    private static final int DISK_SAMPLES = 3;

    /** Long enough that a thread on an overloaded machine is not considered blocked. */
    private static final int THREAD_SAMPLES = 5;

    /** Longer than an ordinary RocksDB write stall, which affects all replicas alike. */
    static final int APPLY_SAMPLES = 10;

    /** More than twice the share of time that the launcher lets the garbage collector use. */
    private static final double MAX_GC_SHARE = 0.7;

    private final String problem;
    private final int threshold;
    private final BooleanSupplier madeNoProgress;
    private int samplesWithoutProgress;

    private StallProbe(String problem, int threshold, BooleanSupplier madeNoProgress) {
        this.problem = problem;
        this.threshold = threshold;
        this.madeNoProgress = madeNoProgress;
    }

    /**
     * Returns a probe that submits an empty task to an event loop and checks that it has run.
     *
     * @param progress changes while the loop runs other tasks, so that it is only busy
     */
    public static StallProbe ofEventLoop(String name, Executor loop, LongSupplier progress) {
        Delta moved = new Delta(progress);
        AtomicBoolean queued = new AtomicBoolean();
        return new StallProbe(
                name + " is blocked",
                THREAD_SAMPLES,
                () -> {
                    boolean hasMoved = moved.next() != 0;
                    if (queued.getAndSet(true)) {
                        return !hasMoved;
                    }
                    if (!Futures.tryExecute(loop, () -> queued.set(false))) {
                        queued.set(false); // the server is stopping
                    }
                    return false;
                });
    }

    /**
     * Returns a probe of the read pool.
     *
     * @param position see {@link io.flaredb.server.admission.ReadPool#backlogPosition}
     */
    public static StallProbe ofReadPool(LongSupplier position) {
        return ofPosition("all read threads are blocked", THREAD_SAMPLES, position);
    }

    /**
     * Returns a probe of a region's state machine.
     *
     * @param position see {@link io.flaredb.raft.group.RaftGroup#applyingIndex}
     */
    static StallProbe ofApply(LongSupplier position) {
        return ofPosition("applying the Raft log is blocked", APPLY_SAMPLES, position);
    }

    /** The position is 0 while the resource is idle, and changes when it makes progress. */
    private static StallProbe ofPosition(String problem, int threshold, LongSupplier position) {
        Delta moved = new Delta(position);
        return new StallProbe(problem, threshold, () -> moved.next() == 0 && moved.last != 0);
    }

    /**
     * Returns a probe of the Raft log's disk.
     *
     * @param busyNanos how long the current write or fsync has been running
     */
    static StallProbe ofDisk(LongSupplier busyNanos, LongSupplier nanoClock) {
        Delta elapsed = new Delta(nanoClock);
        return new StallProbe(
                "disk is stalled", DISK_SAMPLES, () -> elapsed.next() < busyNanos.getAsLong());
    }

    /** Returns a probe of the time that this JVM spends in garbage collection pauses. */
    public static StallProbe ofGarbageCollector(LongSupplier nanoClock) {
        List<GarbageCollectorMXBean> pauses =
                ManagementFactory.getGarbageCollectorMXBeans().stream()
                        // ZGC and Shenandoah report their concurrent work under this name.
                        .filter(collector -> !collector.getName().endsWith("Cycles"))
                        .toList();
        return ofGarbageCollector(
                () ->
                        TimeUnit.MILLISECONDS.toNanos(
                                pauses.stream()
                                        .mapToLong(GarbageCollectorMXBean::getCollectionTime)
                                        .sum()),
                nanoClock);
    }

    static StallProbe ofGarbageCollector(LongSupplier pausedNanos, LongSupplier nanoClock) {
        Delta paused = new Delta(pausedNanos);
        Delta elapsed = new Delta(nanoClock);
        return new StallProbe(
                "the JVM spends most of its time in garbage collection",
                THREAD_SAMPLES,
                () -> (double) paused.next() > MAX_GC_SHARE * (double) elapsed.next());
    }

    /** Takes a sample and returns whether the resource is stalled. Never blocks. */
    boolean sample() {
        samplesWithoutProgress =
                madeNoProgress.getAsBoolean() ? Math.min(threshold, samplesWithoutProgress + 1) : 0;
        return samplesWithoutProgress == threshold;
    }

    /** Describes the stall for the log. */
    String problem() {
        return problem;
    }

    /** The change of a value between samples. */
    private static final class Delta {
        private final LongSupplier value;
        private long last;

        Delta(LongSupplier value) {
            this.value = value;
            this.last = value.getAsLong();
        }

        long next() {
            long before = last;
            last = value.getAsLong();
            return last - before;
        }
    }
}

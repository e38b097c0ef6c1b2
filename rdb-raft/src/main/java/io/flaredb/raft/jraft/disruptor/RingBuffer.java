package io.flaredb.raft.jraft.disruptor;

import io.flaredb.raft.scheduler.GroupQueue;
import io.flaredb.raft.scheduler.RaftScheduler;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;

/**
 * A queue whose events are handled one at a time, in their order, by whichever of the {@link
 * RaftScheduler} has time. What one event's handler did is seen by the next one's.
 *
 * <p>Thread-safe; publishing never waits. Only {@link #tryPublishEvent} heeds the size: whoever
 * publishes otherwise is the library itself, between its own steps, perhaps with a lock that the
 * handler needs to make room.
 */
public final class RingBuffer<E> implements GroupQueue {
    private static final long LOOK_AGAIN_NANOS = 100_000;

    private final EventFactory<E> events;
    private final int size;
    private final EventHandler<? super E> handler;
    private final ExceptionHandler<? super E> failures;
    private final boolean ofLog;
    private final Queue<E> waiting = new ConcurrentLinkedQueue<>();
    private final AtomicInteger count = new AtomicInteger(); // of those that surely wait
    private final AtomicBoolean scheduled = new AtomicBoolean(); // to be run, or running
    private volatile boolean ended;
    private long handled; // by whoever runs it

    /**
     * @param size how many events may wait before {@link #tryPublishEvent} refuses more
     * @param ofLog whether the handler writes to the group's log
     */
    public RingBuffer(
            EventFactory<E> events,
            int size,
            EventHandler<? super E> handler,
            ExceptionHandler<? super E> failures,
            boolean ofLog) {
        this.events = events;
        this.size = size;
        this.handler = handler;
        this.failures = failures;
        this.ofLog = ofLog;
    }

    public void publishEvent(EventTranslator<E> filling) {
        E event = events.newInstance();
        filling.translateTo(event, 0);
        waiting.add(event);
        count.incrementAndGet();
        schedule();
    }

    /** Publishes unless as many events wait as the queue may hold. */
    public boolean tryPublishEvent(EventTranslator<E> filling) {
        if (!hasAvailableCapacity(1)) {
            return false;
        }
        publishEvent(filling);
        return true;
    }

    public boolean hasAvailableCapacity(int wanted) {
        return remainingCapacity() >= wanted;
    }

    public long remainingCapacity() {
        return Math.max(0, size - count.get());
    }

    public int getBufferSize() {
        return size;
    }

    @Override
    public boolean isOfLog() {
        return ofLog;
    }

    @Override
    public boolean writesOnce() {
        return ofLog && count.get() == 1;
    }

    /** Handles what waits now as one batch. Only the {@link RaftScheduler} call it. */
    @Override
    public void run() {
        try {
            for (int left = count.get(); left > 0; left--) {
                E next = waiting.remove();
                try {
                    handle(next, left == 1);
                } finally {
                    count.decrementAndGet();
                }
            }
        } finally {
            scheduled.set(false);
            if (count.get() > 0) {
                schedule();
            }
        }
    }

    private void handle(E event, boolean endOfBatch) {
        try {
            handler.onEvent(event, handled, endOfBatch);
        } catch (Throwable e) { // the library's to judge, whatever it is
            failures.handleEventException(e, handled, event);
        }
        handled++;
    }

    private void schedule() {
        if (!ended && !scheduled.get() && scheduled.compareAndSet(false, true)) {
            try {
                RaftScheduler.run(this);
            } catch (Error e) { // the caller's stack is full, say: the next one tries again
                scheduled.set(false);
                throw e;
            }
        }
    }

    /**
     * Waits until all that was published is handled; what comes later never is. Not to be called by
     * a handler.
     */
    public void end() {
        while (scheduled.get() || count.get() > 0) {
            LockSupport.parkNanos(this, LOOK_AGAIN_NANOS);
        }
        ended = true;
    }
}

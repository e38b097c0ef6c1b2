package io.flaredb.raft.jraft.disruptor;

import io.flaredb.raft.scheduler.GroupQueue;
import io.flaredb.raft.scheduler.RaftScheduler;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;

/**
 * An event queue that runs its handler on the {@link RaftScheduler}. Events are processed one at a
 * time in publication order, and each handler call happens-before the next.
 *
 * <p>Thread-safe. Publishing never blocks, and only {@link #tryPublishEvent} enforces the capacity.
 * JRaft calls {@link #publishEvent} between its internal stages, sometimes while holding a lock
 * that the handler needs, so blocking there could deadlock.
 */
public final class RingBuffer<E> implements GroupQueue {
    private static final long DRAIN_POLL_NANOS = 100_000;

    private final EventFactory<E> eventFactory;
    private final int size;
    private final EventHandler<? super E> handler;
    private final ExceptionHandler<? super E> exceptionHandler;
    private final boolean logQueue;
    private final Queue<E> pending = new ConcurrentLinkedQueue<>();
    private final AtomicInteger count = new AtomicInteger(); // a lower bound of the pending events
    private final AtomicBoolean scheduled = new AtomicBoolean(); // scheduled or running
    private volatile boolean stopped;
    private long sequence; // accessed only by the thread that runs the queue

    /**
     * Creates an empty queue.
     *
     * @param size the number of pending events at which {@link #tryPublishEvent} fails
     * @param logQueue whether the handler writes to the group's log
     */
    public RingBuffer(
            EventFactory<E> eventFactory,
            int size,
            EventHandler<? super E> handler,
            ExceptionHandler<? super E> exceptionHandler,
            boolean logQueue) {
        this.eventFactory = eventFactory;
        this.size = size;
        this.handler = handler;
        this.exceptionHandler = exceptionHandler;
        this.logQueue = logQueue;
    }

    public void publishEvent(EventTranslator<E> translator) {
        E event = eventFactory.newInstance();
        translator.translateTo(event, 0);
        pending.add(event);
        count.incrementAndGet();
        schedule();
    }

    /** Publishes an event, or returns false if the queue is full. */
    public boolean tryPublishEvent(EventTranslator<E> translator) {
        if (!hasAvailableCapacity(1)) {
            return false;
        }
        publishEvent(translator);
        return true;
    }

    public boolean hasAvailableCapacity(int required) {
        return remainingCapacity() >= required;
    }

    public long remainingCapacity() {
        return Math.max(0, size - count.get());
    }

    public int getBufferSize() {
        return size;
    }

    @Override
    public boolean isLogQueue() {
        return logQueue;
    }

    @Override
    public boolean hasSingleLogWrite() {
        return logQueue && count.get() == 1;
    }

    /**
     * Processes the currently pending events as one batch. Only the {@link RaftScheduler} calls
     * this method.
     */
    @Override
    public void run() {
        try {
            for (int remaining = count.get(); remaining > 0; remaining--) {
                E next = pending.remove();
                try {
                    handle(next, remaining == 1);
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
            handler.onEvent(event, sequence, endOfBatch);
        } catch (Throwable e) { // JRaft's exception handler decides how to react
            exceptionHandler.handleEventException(e, sequence, event);
        }
        sequence++;
    }

    private void schedule() {
        if (!stopped && !scheduled.get() && scheduled.compareAndSet(false, true)) {
            try {
                RaftScheduler.run(this);
            } catch (Error e) { // For example a stack overflow. The next publisher retries.
                scheduled.set(false);
                throw e;
            }
        }
    }

    /**
     * Waits until all published events have been processed, then stops the queue. Later events are
     * never processed. A handler must not call this method.
     */
    public void drainAndStop() {
        while (scheduled.get() || count.get() > 0) {
            LockSupport.parkNanos(this, DRAIN_POLL_NANOS);
        }
        stopped = true;
    }
}

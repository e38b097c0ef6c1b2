package io.flaredb.raft.jraft.disruptor;

import io.flaredb.shaded.jraft.storage.impl.LogManagerImpl;
import java.util.concurrent.ThreadFactory;
import org.jspecify.annotations.Nullable;

/** A queue and who takes what is in it. */
public final class Disruptor<T> {
    private final EventFactory<T> events;
    private final int size;
    private @Nullable EventHandler<? super T> handler;
    private @Nullable ExceptionHandler<? super T> failures;
    private @Nullable RingBuffer<T> queue;

    /**
     * @param size how many events may wait before {@link RingBuffer#tryPublishEvent} refuses more
     * @param threads not asked for any, see {@link io.flaredb.raft.scheduler.RaftScheduler}
     */
    public Disruptor(
            EventFactory<T> events,
            int size,
            ThreadFactory threads,
            ProducerType producers,
            WaitStrategy waiting) {
        this.events = events;
        this.size = size;
    }

    /** Exactly one handler, before {@link #start}. */
    @SafeVarargs
    @SuppressWarnings("varargs")
    public final EventHandlerGroup<T> handleEventsWith(EventHandler<? super T>... handlers) {
        if (handlers.length != 1 || handler != null) {
            throw new IllegalStateException("a queue has one handler");
        }
        handler = handlers[0];
        return new EventHandlerGroup<>();
    }

    /** Before {@link #start}. */
    public void setDefaultExceptionHandler(ExceptionHandler<? super T> handler) {
        failures = handler;
    }

    public RingBuffer<T> start() {
        if (handler == null || failures == null || queue != null) {
            throw new IllegalStateException("a queue starts once, with its handlers");
        }
        boolean ofLog = handler.getClass().getEnclosingClass() == LogManagerImpl.class;
        queue = new RingBuffer<>(events, size, handler, failures, ofLog);
        return queue;
    }

    /** See {@link RingBuffer#end}. */
    public void shutdown() {
        if (queue != null) {
            queue.end();
        }
    }
}

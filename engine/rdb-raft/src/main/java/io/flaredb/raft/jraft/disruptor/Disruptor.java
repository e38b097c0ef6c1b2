package io.flaredb.raft.jraft.disruptor;

import io.flaredb.shaded.jraft.storage.impl.LogManagerImpl;
import java.util.concurrent.ThreadFactory;
import org.jspecify.annotations.Nullable;

/** Connects a {@link RingBuffer} to its event handler and controls its lifecycle. */
public final class Disruptor<T> {
    private final EventFactory<T> eventFactory;
    private final int size;
    private @Nullable EventHandler<? super T> handler;
    private @Nullable ExceptionHandler<? super T> exceptionHandler;
    private @Nullable RingBuffer<T> queue;

    /**
     * Creates a queue that has not been started.
     *
     * @param size the number of pending events at which {@link RingBuffer#tryPublishEvent} fails
     * @param threads unused; handlers run on the {@link io.flaredb.raft.scheduler.RaftScheduler}
     */
    public Disruptor(
            EventFactory<T> eventFactory,
            int size,
            ThreadFactory threads,
            ProducerType producers,
            WaitStrategy waitStrategy) {
        this.eventFactory = eventFactory;
        this.size = size;
    }

    /** Sets the event handler. Exactly one handler must be set before {@link #start}. */
    @SafeVarargs
    @SuppressWarnings("varargs")
    public final EventHandlerGroup<T> handleEventsWith(EventHandler<? super T>... handlers) {
        if (handlers.length != 1 || handler != null) {
            throw new IllegalStateException("a queue must have exactly one event handler");
        }
        handler = handlers[0];
        return new EventHandlerGroup<>();
    }

    /** Sets the exception handler. Must be called before {@link #start}. */
    public void setDefaultExceptionHandler(ExceptionHandler<? super T> handler) {
        exceptionHandler = handler;
    }

    public RingBuffer<T> start() {
        if (handler == null || exceptionHandler == null || queue != null) {
            throw new IllegalStateException(
                    "a queue can be started only once, after its handlers are set");
        }
        boolean logQueue = handler.getClass().getEnclosingClass() == LogManagerImpl.class;
        queue = new RingBuffer<>(eventFactory, size, handler, exceptionHandler, logQueue);
        return queue;
    }

    /** Drains and stops the queue; see {@link RingBuffer#drainAndStop}. */
    public void shutdown() {
        if (queue != null) {
            queue.drainAndStop();
        }
    }
}

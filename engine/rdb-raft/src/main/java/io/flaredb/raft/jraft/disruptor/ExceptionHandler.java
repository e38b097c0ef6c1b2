package io.flaredb.raft.jraft.disruptor;

/**
 * Receives the exceptions thrown by an {@link EventHandler}. The queue then continues with the next
 * event.
 */
public interface ExceptionHandler<T> {
    void handleEventException(Throwable failure, long sequence, T event);

    /** Never called by this implementation. */
    void handleOnStartException(Throwable failure);

    /** Never called by this implementation. */
    void handleOnShutdownException(Throwable failure);
}

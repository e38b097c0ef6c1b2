package io.flaredb.raft.jraft.disruptor;

/** Told what an {@link EventHandler} throws; the queue then goes on with the next event. */
public interface ExceptionHandler<T> {
    void handleEventException(Throwable failure, long sequence, T event);

    /** Never called here. */
    void handleOnStartException(Throwable failure);

    /** Never called here. */
    void handleOnShutdownException(Throwable failure);
}

package io.flaredb.it.history;

import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * Records the operations of concurrent client threads. Thread-safe.
 *
 * <p>Timestamps are unique nanoseconds since the recorder was created, so they order all events. A
 * client records a call before it sends the request, and a return after it receives the response.
 * The recorded interval therefore contains the real one, and the history never claims a false
 * order.
 */
public final class Recorder<I, O> {
    private final long startNanos = System.nanoTime();
    private final AtomicLong lastTime = new AtomicLong();
    private final AtomicInteger remainingCapacity;
    private final Queue<Call<I, O>> calls = new ConcurrentLinkedQueue<>();

    /**
     * Creates an empty recorder.
     *
     * @param capacity maximum number of calls; each takes about 200 bytes with short keys and
     *     values
     */
    public Recorder(int capacity) {
        remainingCapacity = new AtomicInteger(capacity);
    }

    /** Returns whether the capacity is used up, in which case the workload should stop. */
    public boolean isFull() {
        return remainingCapacity.get() <= 0;
    }

    /**
     * Records that a client is about to send a request. The outcome is unknown until the call is
     * completed.
     *
     * @throws IllegalStateException if the recorder is full
     */
    public Call<I, O> call(int client, String key, I input) {
        if (remainingCapacity.getAndDecrement() <= 0) {
            throw new IllegalStateException("the history is full");
        }
        Call<I, O> call = new Call<>(this, client, key, input);
        calls.add(call);
        return call;
    }

    /** Returns all operations so far, except those that had no effect and returned nothing. */
    public List<Operation<I, O>> history() {
        return calls.stream().map(Call::operation).flatMap(Optional::stream).toList();
    }

    private long tick() {
        long now = System.nanoTime() - startNanos;
        return lastTime.updateAndGet(last -> Math.max(last + 1, now));
    }

    /** An operation in flight. The client thread that started it completes it at most once. */
    public static final class Call<I, O> {
        private final Recorder<I, O> recorder;
        private final int client;
        private final String key;
        private final I input;
        private final long calledAt;
        private volatile @Nullable Operation<I, O> returned;
        private volatile boolean dropped;

        private Call(Recorder<I, O> recorder, int client, String key, I input) {
            this.recorder = recorder;
            this.client = client;
            this.key = key;
            this.input = input;
            this.calledAt = recorder.tick();
        }

        /** Records the response. */
        public void returned(O output) {
            checkOpen();
            returned = Operation.returned(client, key, calledAt, recorder.tick(), input, output);
        }

        /**
         * Drops the operation from the history, because it was rejected or was a read that failed.
         */
        public void hadNoEffect() {
            checkOpen();
            dropped = true;
        }

        private void checkOpen() {
            if (returned != null || dropped) {
                throw new IllegalStateException("already completed: " + input + " by " + client);
            }
        }

        private Optional<Operation<I, O>> operation() {
            if (dropped) {
                return Optional.empty();
            }
            Operation<I, O> done = returned;
            return Optional.of(
                    done != null ? done : Operation.unknown(client, key, calledAt, input));
        }
    }
}

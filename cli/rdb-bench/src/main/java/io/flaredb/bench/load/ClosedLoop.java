package io.flaredb.bench.load;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.stream.LongStream;

/**
 * A closed-loop load: each slot starts its next operation as soon as the previous one completes.
 */
final class ClosedLoop implements LoadLoop {
    private final List<Slot> slots;
    private final Measurement measurement;
    private final CountDownLatch ended;
    private volatile boolean running = true;

    ClosedLoop(List<Slot> slots, Measurement measurement) {
        this.slots = slots;
        this.measurement = measurement;
        this.ended = new CountDownLatch(slots.size());
    }

    /**
     * Starts each slot on its own thread, because a slot keeps its thread while operations complete
     * synchronously.
     */
    @Override
    public void start() {
        slots.forEach(slot -> Thread.startVirtualThread(() -> run(slot)));
    }

    /** Iterates while operations complete synchronously; recursing would overflow the stack. */
    private void run(Slot slot) {
        while (running) {
            long startNanos = measurement.nanoTime();
            CompletableFuture<OperationResult> operation = slot.begin();
            if (!operation.isDone()) {
                operation.whenComplete((result, failure) -> {
                    measurement.record(slot, startNanos, result, failure);
                    run(slot);
                });
                return;
            }
            record(slot, startNanos, operation);
        }
        ended.countDown();
    }

    private void record(Slot slot, long startNanos, CompletableFuture<OperationResult> done) {
        if (done.isCompletedExceptionally()) {
            measurement.record(slot, startNanos, null, done.exceptionNow());
        } else {
            measurement.record(slot, startNanos, done.resultNow(), null);
        }
    }

    @Override
    public void measure(long endNanos) {
        measurement.begin(measurement.nanoTime());
    }

    /** Returns whether the loop has stopped starting operations. */
    boolean isOver() {
        return !running;
    }

    @Override
    public void end() throws InterruptedException {
        measurement.end();
        running = false;
        ended.await();
    }

    @Override
    public LongStream notSentNanos() {
        return LongStream.empty();
    }
}

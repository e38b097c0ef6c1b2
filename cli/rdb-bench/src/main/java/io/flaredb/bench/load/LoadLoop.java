package io.flaredb.bench.load;

import java.util.stream.LongStream;

/** Issues operations continuously. All methods are called by the thread that runs the load. */
sealed interface LoadLoop permits ClosedLoop, FixedRateLoop {
    /** Starts issuing operations, beginning with the warm-up. */
    void start();

    /**
     * Ends the warm-up and starts the measurement.
     *
     * @param endNanos the end of the measurement, as a {@link Measurement#nanoTime()} value
     */
    void measure(long endNanos);

    /**
     * Stops issuing operations and waits for those in flight, which are bounded by their own
     * timeouts and are counted as late. Idempotent.
     */
    void end() throws InterruptedException;

    /**
     * Returns the queueing time, in nanoseconds, of each operation that was due during the
     * measurement but never started. Call after {@link #end}.
     */
    LongStream notSentNanos();
}

package io.flaredb.bench;

import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The result of one load, excluding its warm-up.
 *
 * @param warmedUp the length of the warm-up
 * @param steady whether throughput was steady at the end of the warm-up
 * @param operations the operations that succeeded during the measurement, excluding conflicts
 * @param conflicts the CAS operations that found a different version during the measurement
 * @param failures the failed operations, including those that failed after the measurement ended;
 *     excluded from the latencies
 * @param late the successes and conflicts that completed after the measurement ended; included in
 *     the latencies
 * @param notSent at a fixed rate, the operations that were still queued at the end; their queueing
 *     time is included in the latencies
 * @param firstFailure the message of the first failure, or null if there was none
 * @param elapsed the actual length of the measurement
 * @param cpu the CPU time used during the measurement
 * @param latencies the latencies of successes and conflicts; at a fixed rate, measured from the
 *     scheduled start time
 * @param windows the results per time window, in chronological order
 */
public record LoadResult(
        LoadOptions options,
        Duration warmedUp,
        boolean steady,
        long operations,
        long conflicts,
        long failures,
        long late,
        long notSent,
        @Nullable String firstFailure,
        Duration elapsed,
        CpuTime cpu,
        Latencies latencies,
        List<Window> windows) {
    public LoadResult {
        windows = List.copyOf(windows);
    }

    /** Returns the throughput in successful operations per second. */
    public double perSecond() {
        return operations * 1e9 / elapsed.toNanos();
    }

    /** Returns the servers' CPU time per successful operation, or null if it is unknown. */
    public @Nullable Double serverCpuMicros() {
        return microsPerOperation(cpu.servers());
    }

    /** Returns the load generator's CPU time per successful operation, or null if it is unknown. */
    public @Nullable Double clientCpuMicros() {
        return microsPerOperation(cpu.client());
    }

    private @Nullable Double microsPerOperation(@Nullable Duration time) {
        return time == null || operations <= 0 ? null : time.toNanos() / 1e3 / operations;
    }
}

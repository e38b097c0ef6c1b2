package io.flaredb.bench;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The user and system CPU time of the processes in a benchmark. Linux counts it in steps of 10 ms.
 *
 * @param client the load generator's process, including its clients; null if unknown
 * @param servers the sum over the server processes; null if unknown
 */
public record CpuTime(@Nullable Duration client, @Nullable Duration servers) {
    /** No process was measured. */
    public static final CpuTime UNKNOWN = new CpuTime(null, null);

    /**
     * Reads the CPU time of this process and of the servers since they started. The servers' time
     * is unknown if the list is empty or one of them has exited.
     */
    public static CpuTime read(List<ProcessHandle> servers) {
        return new CpuTime(sum(List.of(ProcessHandle.current())), sum(servers));
    }

    private static @Nullable Duration sum(List<ProcessHandle> processes) {
        Duration sum = Duration.ZERO;
        for (ProcessHandle process : processes) {
            Optional<Duration> time = process.info().totalCpuDuration();
            if (time.isEmpty()) {
                return null;
            }
            sum = sum.plus(time.get());
        }
        return processes.isEmpty() ? null : sum;
    }

    /** Returns the CPU time between an earlier reading and this one. */
    public CpuTime since(CpuTime earlier) {
        return new CpuTime(minus(client, earlier.client), minus(servers, earlier.servers));
    }

    private static @Nullable Duration minus(@Nullable Duration after, @Nullable Duration before) {
        return after == null || before == null ? null : after.minus(before);
    }
}

package io.flaredb.compare.load;

import com.google.gson.Gson;
import io.flaredb.bench.LoadResult;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * The result of one scenario. The client process prints it as one line of JSON.
 *
 * @param scenario the scenario, formatted by {@link Scenario#toString()}
 * @param perSecond successful operations per second
 * @param p50Micros the median latency
 * @param p99Micros the 99th percentile latency
 * @param serverCpuMicros the servers' CPU time per operation, or null if unknown
 * @param clientCpuMicros the load generator's CPU time per operation, or null if unknown
 * @param warmUpSeconds the length of the trial's warm-up
 * @param compilingShare the JIT compilers' share of client and server CPU time, from 0 to 1; always
 *     0 on platforms other than Linux
 * @param conflicts the number of CAS conflicts; expected to be 0
 * @param failures the number of failed operations
 * @param firstFailure the message of the first failure, or null if there was none
 */
public record ScenarioResult(
        String scenario,
        double perSecond,
        double p50Micros,
        double p99Micros,
        @Nullable Double serverCpuMicros,
        @Nullable Double clientCpuMicros,
        double warmUpSeconds,
        double compilingShare,
        long conflicts,
        long failures,
        @Nullable String firstFailure) {
    private static final String PREFIX = "result ";
    private static final Gson GSON = new Gson();

    static ScenarioResult of(
            Scenario scenario, LoadResult result, Duration warmUp, double compilingShare) {
        return new ScenarioResult(
                scenario.toString(),
                result.perSecond(),
                result.latencies().p50().toNanos() / 1e3,
                result.latencies().p99().toNanos() / 1e3,
                result.serverCpuMicros(),
                result.clientCpuMicros(),
                warmUp.toMillis() / 1e3,
                compilingShare,
                result.conflicts(),
                result.failures(),
                result.firstFailure());
    }

    /** Formats this result as an output line. */
    public String toLine() {
        return PREFIX + GSON.toJson(this);
    }

    /** Returns whether an output line is a result, as opposed to log output. */
    public static boolean isResult(String line) {
        return line.startsWith(PREFIX);
    }

    /**
     * Parses the output of {@link #toLine()}.
     *
     * @throws com.google.gson.JsonSyntaxException if the line is malformed
     */
    public static ScenarioResult parse(String line) {
        return GSON.fromJson(line.substring(PREFIX.length()), ScenarioResult.class);
    }
}

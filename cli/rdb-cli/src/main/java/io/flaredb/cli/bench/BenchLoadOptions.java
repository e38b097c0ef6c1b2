package io.flaredb.cli.bench;

import io.flaredb.bench.ProgressListener;
import io.flaredb.bench.WarmUp;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.UsageException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options shared by the benchmark commands: concurrency, duration, value size and progress. */
public final class BenchLoadOptions {
    private static final Duration DEFAULT_WARM_UP_LIMIT = Duration.ofSeconds(60);

    @AtMost(65_536)
    @Option(
            names = "--in-flight",
            split = ",",
            defaultValue = "1,64,256",
            description =
                    "Comma-separated concurrency levels: the maximum number of operations in"
                            + " flight. Default: 1,64,256.")
    private List<Integer> inFlight = new ArrayList<>();

    @AtMost(86_400)
    @Option(
            names = "--seconds",
            description = "Measurement time per load in seconds, from 1 to 86400. Default: 10.")
    private int seconds = 10;

    @Option(
            names = "--warm-up",
            paramLabel = "DURATION",
            description =
                    "Minimum warm-up per load. Warm-up continues until the throughput is steady."
                            + " Default: 10s.")
    private Duration warmUp = Duration.ofSeconds(10);

    @Option(
            names = "--warm-up-limit",
            paramLabel = "DURATION",
            description = "Maximum warm-up per load. Default: 60s, or --warm-up if that is longer.")
    private @Nullable Duration warmUpLimit;

    @AtMost(SizeLimits.MAX_VALUE_BYTES)
    @Option(
            names = "--value-size",
            paramLabel = "BYTES",
            description = "Size of each value in bytes, from 1 to 4194304. Default: 128.")
    private int valueBytes = 128;

    @Option(
            names = "--progress",
            description =
                    "Print progress to stderr every two seconds. Default: on if stdin and stdout"
                            + " are a terminal.")
    private boolean progress;

    public List<Integer> inFlight() {
        requireDistinct("--in-flight", inFlight);
        return inFlight;
    }

    public int maxInFlight() {
        return Collections.max(inFlight());
    }

    /**
     * Rejects duplicate values of an option, which would be reported as two runs of the same load.
     */
    void requireDistinct(String option, List<?> values) {
        if (Set.copyOf(values).size() < values.size()) {
            throw new UsageException(option + " contains a duplicate: " + values);
        }
    }

    public int valueBytes() {
        return valueBytes;
    }

    public Duration duration() {
        return Duration.ofSeconds(seconds);
    }

    public WarmUp warmUp() {
        if (warmUpLimit == null) {
            boolean longer = warmUp.compareTo(DEFAULT_WARM_UP_LIMIT) > 0;
            return new WarmUp(warmUp, longer ? warmUp : DEFAULT_WARM_UP_LIMIT);
        }
        if (warmUpLimit.compareTo(warmUp) < 0) {
            throw new UsageException(
                    "--warm-up-limit is %d ms; it must be at least --warm-up (%d ms)"
                            .formatted(warmUpLimit.toMillis(), warmUp.toMillis()));
        }
        return new WarmUp(warmUp, warmUpLimit);
    }

    /**
     * Returns the progress listener that the options select.
     *
     * @param prefix identifies the target; see {@link BenchProgress#warnIfUnreliable}
     */
    @SuppressWarnings("SystemConsoleNull") // null for a daemon or in a pipe
    public ProgressListener progress(CliEnvironment environment, String prefix) {
        boolean interactive = System.console() != null;
        return progress || interactive
                ? new BenchProgress(environment.err(), prefix)
                : ProgressListener.NONE;
    }
}

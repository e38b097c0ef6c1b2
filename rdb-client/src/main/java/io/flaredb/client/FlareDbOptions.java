package io.flaredb.client;

import io.flaredb.client.concurrent.Futures;
import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;

/**
 * The settings of a {@link FlareDb}. Start from {@link #defaults()} and override what you need:
 *
 * <pre>{@code
 * FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(2))
 * }</pre>
 *
 * @param timeout the time limit for one operation, including retries; between 1 ms and 1 day, 5 s
 *     by default
 * @param maxInFlight the maximum number of concurrent operations, 65,536 by default; any further
 *     operation fails immediately with {@link UnavailableException}
 * @param executor completes the futures of the asynchronous interfaces and runs the function of
 *     {@link AsyncCasKv#update}; the common pool by default. On machines with one or two cores that
 *     pool has one thread, so a task that blocks (other than in {@link CompletableFuture#get()},
 *     {@code join} or the blocking interfaces) delays all others. A task on a single-threaded
 *     executor that is not a {@link ForkJoinPool} must not wait for one of these futures, but may
 *     call the blocking interfaces. If the executor can run a task on the submitting thread,
 *     neither the function nor a dependent stage may block, because that thread delivers responses.
 * @param credentials secure the connections to the placement driver and the stores; plaintext by
 *     default. An embedded store ignores them.
 */
public record FlareDbOptions(
        Duration timeout, int maxInFlight, Executor executor, ChannelCredentials credentials) {
    private static final Duration MIN_TIMEOUT = Duration.ofMillis(1);
    private static final Duration MAX_TIMEOUT = Duration.ofDays(1);
    private static final int MAX_MAX_IN_FLIGHT = 1 << 20;
    private static final ChannelCredentials PLAINTEXT = InsecureChannelCredentials.create();

    /**
     * Validates the settings.
     *
     * @throws InvalidRequestException if a value is out of range
     */
    public FlareDbOptions {
        Objects.requireNonNull(executor, "executor");
        Objects.requireNonNull(credentials, "credentials");
        if (timeout.compareTo(MIN_TIMEOUT) < 0 || timeout.compareTo(MAX_TIMEOUT) > 0) {
            throw new InvalidRequestException(
                    "timeout is " + timeout + "; it must be between 1 ms and 1 day");
        }
        if (maxInFlight < 1 || maxInFlight > MAX_MAX_IN_FLIGHT) {
            throw new InvalidRequestException(
                    "max-in-flight is "
                            + maxInFlight
                            + "; it must be between 1 and "
                            + MAX_MAX_IN_FLIGHT);
        }
    }

    /** Returns the default settings. */
    public static FlareDbOptions defaults() {
        return new FlareDbOptions(Duration.ofSeconds(5), 1 << 16, Futures.commonPool(), PLAINTEXT);
    }

    public FlareDbOptions withTimeout(Duration timeout) {
        return new FlareDbOptions(timeout, maxInFlight, executor, credentials);
    }

    public FlareDbOptions withMaxInFlight(int maxInFlight) {
        return new FlareDbOptions(timeout, maxInFlight, executor, credentials);
    }

    public FlareDbOptions withExecutor(Executor executor) {
        return new FlareDbOptions(timeout, maxInFlight, executor, credentials);
    }

    public FlareDbOptions withCredentials(ChannelCredentials credentials) {
        return new FlareDbOptions(timeout, maxInFlight, executor, credentials);
    }
}

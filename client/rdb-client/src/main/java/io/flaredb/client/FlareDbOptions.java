package io.flaredb.client;

import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.net.tls.TlsFileException;
import io.flaredb.net.tls.TlsFiles;
import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The settings of a {@link FlareDb}. Immutable. Start from {@link #defaults()} and override what
 * you need:
 *
 * <pre>{@code
 * FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(2))
 * }</pre>
 *
 * <p>An embedded store ignores the settings for connections and authentication.
 */
public final class FlareDbOptions {
    private static final Duration MIN_TIMEOUT = Duration.ofMillis(1);
    private static final Duration MAX_TIMEOUT = Duration.ofDays(1);
    private static final int MAX_MAX_IN_FLIGHT = 1 << 20;
    private static final ChannelCredentials PLAINTEXT = InsecureChannelCredentials.create();

    private final Duration timeout;
    private final int maxInFlight;
    private final Executor executor;
    private final ChannelCredentials credentials;
    private final @Nullable Supplier<String> token;
    private final ClientMetrics metrics;
    private final boolean endpointsOnly;

    private FlareDbOptions(
            Duration timeout,
            int maxInFlight,
            Executor executor,
            ChannelCredentials credentials,
            @Nullable Supplier<String> token,
            ClientMetrics metrics,
            boolean endpointsOnly) {
        Objects.requireNonNull(executor, "executor");
        Objects.requireNonNull(credentials, "credentials");
        Objects.requireNonNull(metrics, "metrics");
        token = token == null ? null : TokenSupplier.of(token);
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
        this.timeout = timeout;
        this.maxInFlight = maxInFlight;
        this.executor = executor;
        this.credentials = credentials;
        this.token = token;
        this.metrics = metrics;
        this.endpointsOnly = endpointsOnly;
    }

    /** Returns the default settings. */
    public static FlareDbOptions defaults() {
        return new FlareDbOptions(
                Duration.ofSeconds(5),
                1 << 16,
                ForkJoinPool.commonPool(),
                PLAINTEXT,
                null,
                ClientMetrics.NONE,
                false);
    }

    /**
     * Sets the time limit for one operation, including retries; between 1 ms and 1 day, 5 s by
     * default.
     *
     * @throws InvalidRequestException if the value is out of range
     */
    public FlareDbOptions withTimeout(Duration timeout) {
        return new FlareDbOptions(
                timeout, maxInFlight, executor, credentials, token, metrics, endpointsOnly);
    }

    /**
     * Sets the maximum number of concurrent operations, 65,536 by default; any further operation
     * fails immediately with {@link UnavailableException}.
     *
     * @throws InvalidRequestException if the value is out of range
     */
    public FlareDbOptions withMaxInFlight(int maxInFlight) {
        return new FlareDbOptions(
                timeout, maxInFlight, executor, credentials, token, metrics, endpointsOnly);
    }

    /**
     * Sets the executor that completes the futures of the asynchronous interfaces and runs the
     * function of {@link AsyncCasKv#update}; the common pool by default. On machines with one or
     * two cores that pool has one thread, so a task that blocks (other than in {@link
     * CompletableFuture#get()}, {@code join} or the blocking interfaces) delays all others. A task
     * on a single-threaded executor that is not a {@link ForkJoinPool} must not wait for one of
     * these futures, but may call the blocking interfaces. If the executor can run a task on the
     * submitting thread, neither the function nor a dependent stage may block, because that thread
     * delivers responses.
     */
    public FlareDbOptions withExecutor(Executor executor) {
        return new FlareDbOptions(
                timeout, maxInFlight, executor, credentials, token, metrics, endpointsOnly);
    }

    /**
     * Connects with TLS and without a client certificate. The file is read again when it changes.
     *
     * @param ca a PEM file with the CA certificates that the servers must be signed by
     * @throws InvalidRequestException if the file is unusable
     */
    public FlareDbOptions withTls(Path ca) {
        return withTlsFiles(() -> TlsFiles.load(ca));
    }

    /**
     * Connects with TLS, and authenticates as the user that a certificate's common name identifies.
     * The files are read again when they change.
     *
     * @param ca a PEM file with the CA certificates that the servers must be signed by
     * @param certificate a PEM file with the client certificate, followed by any intermediate CAs
     * @param key a PEM file with the unencrypted RSA or EC private key
     * @throws InvalidRequestException if a file is unusable
     */
    public FlareDbOptions withTls(Path ca, Path certificate, Path key) {
        return withTlsFiles(() -> TlsFiles.load(ca, certificate, key));
    }

    private FlareDbOptions withTlsFiles(Supplier<TlsFiles> files) {
        try {
            return withCredentials(files.get().channelCredentials());
        } catch (TlsFileException e) {
            throw new InvalidRequestException(String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * Sets the credentials that secure the connections to the placement driver and the stores;
     * plaintext by default.
     */
    public FlareDbOptions withCredentials(ChannelCredentials credentials) {
        return new FlareDbOptions(
                timeout, maxInFlight, executor, credentials, token, metrics, endpointsOnly);
    }

    /**
     * Authenticates with a fixed token. A token takes precedence over a client certificate. It
     * requires TLS: {@link FlareDb#connect} rejects a token with plaintext credentials.
     *
     * @throws InvalidRequestException if the token is empty or malformed
     */
    public FlareDbOptions withToken(String token) {
        String validated = TokenSupplier.of(() -> token).get();
        return withToken(() -> validated);
    }

    /**
     * Like {@link #withToken(String)}, for a token that is rotated. {@link FlareDb#connect} calls
     * the supplier first, and fails if the supplier does. The client then calls it once per second
     * and after a denial, and keeps the previous token if it throws. A request that was denied for
     * a previous token is retried, so the previous token may be revoked as soon as the supplier
     * returns the new one.
     *
     * <p>All tokens must belong to the same user, because writes are deduplicated per user. The
     * cluster denies the token of another user.
     *
     * @param token returns the same value until the token is rotated. It runs on the client's
     *     threads and must not block.
     */
    public FlareDbOptions withToken(Supplier<String> token) {
        Objects.requireNonNull(token, "token");
        return new FlareDbOptions(
                timeout, maxInFlight, executor, credentials, token, metrics, endpointsOnly);
    }

    /**
     * Like {@link #withToken(Supplier)}, for a token in a local file. Surrounding white space is
     * ignored. The client keeps the previous token while the file is missing or empty.
     */
    public FlareDbOptions withTokenFile(Path file) {
        return withToken(TokenSupplier.ofFile(file));
    }

    /**
     * Connects only to the endpoints given to {@link FlareDb#connect}, and reaches all other
     * servers through them. By default, the client does so only for a server that it cannot reach
     * directly.
     */
    public FlareDbOptions withEndpointsOnly(boolean endpointsOnly) {
        return new FlareDbOptions(
                timeout, maxInFlight, executor, credentials, token, metrics, endpointsOnly);
    }

    /** Reports metrics, for example to {@code new MicrometerMetrics(registry)}. */
    public FlareDbOptions withMetrics(ClientMetrics metrics) {
        return new FlareDbOptions(
                timeout, maxInFlight, executor, credentials, token, metrics, endpointsOnly);
    }

    /** Returns the setting of {@link #withTimeout}. */
    public Duration timeout() {
        return timeout;
    }

    /** Returns the setting of {@link #withMaxInFlight}. */
    public int maxInFlight() {
        return maxInFlight;
    }

    /** Returns the setting of {@link #withExecutor}. */
    public Executor executor() {
        return executor;
    }

    /** Returns the setting of {@link #withCredentials}. */
    public ChannelCredentials credentials() {
        return credentials;
    }

    /** Returns the setting of {@link #withToken}. */
    public @Nullable Supplier<String> token() {
        return token;
    }

    /** Returns the setting of {@link #withMetrics}. */
    public ClientMetrics metrics() {
        return metrics;
    }

    /** Returns the setting of {@link #withEndpointsOnly}. */
    public boolean endpointsOnly() {
        return endpointsOnly;
    }

    /** Describes the settings for logs. Omits the token and the credentials. */
    @Override
    public String toString() {
        return "FlareDbOptions[timeout=%s, maxInFlight=%d, endpointsOnly=%b]"
                .formatted(timeout, maxInFlight, endpointsOnly);
    }
}

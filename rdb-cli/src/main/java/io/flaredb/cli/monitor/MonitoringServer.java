package io.flaredb.cli.monitor;

import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.rpc.CannotListenException;
import io.flaredb.rpc.HostAndPort;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.http.HttpListener;
import io.flaredb.rpc.http.HttpReply;
import io.flaredb.rpc.http.HttpRoute;
import io.flaredb.storage.datadir.OpenFileLimits;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/** Serves the probes and the metrics of this process over HTTP. Thread-safe. */
public final class MonitoringServer implements AutoCloseable {
    private static final int MIN_CONNECTIONS = 4;
    private static final int MAX_CONNECTIONS = 256;

    /** Keeps the connections within the descriptors that the gRPC servers leave unused. */
    private static final int DESCRIPTORS_PER_CONNECTION = 64;

    private final ProcessReadiness readiness = new ProcessReadiness();
    private final PrometheusMetrics metrics = new PrometheusMetrics();
    private final HttpListener listener;
    private final ServerEnvironment environment;

    /**
     * Starts the server. {@code /readyz} fails until {@link #markRunning} is called.
     *
     * @param attempts the number of consecutive ports to try while the address is in use
     * @throws CommandException if no port can be bound
     */
    MonitoringServer(
            HostAndPort address, int attempts, ServerEnvironment base, @Nullable SSLContext tls) {
        environment = base.withMeterRegistry(metrics.registry()).withReadiness(readiness);
        try {
            listener = listen(address, attempts, tls);
        } catch (RuntimeException e) {
            metrics.close();
            throw e;
        }
    }

    private Map<String, HttpRoute> routes() {
        return Map.of(
                "/livez", _ -> CompletableFuture.completedFuture(HttpReply.text(200, "ok")),
                "/readyz", _ -> CompletableFuture.completedFuture(readiness.reply()),
                "/metrics", _ -> metrics.scrape());
    }

    private HttpListener listen(HostAndPort first, int attempts, @Nullable SSLContext tls) {
        int maxConnections =
                Math.clamp(
                        OpenFileLimits.ofThisProcess().process() / DESCRIPTORS_PER_CONNECTION,
                        MIN_CONNECTIONS,
                        MAX_CONNECTIONS);
        for (int i = 0; ; i++) {
            try {
                return new HttpListener(
                        first.withPort(first.port() + i), tls, maxConnections, routes());
            } catch (CannotListenException e) {
                if (!e.isAddressInUse() || i + 1 == attempts) {
                    throw new CommandException(
                            ExitCode.FAILED, e.getMessage() + "; choose another --http-addr");
                }
            }
        }
    }

    /** Returns the listen address with the port that was actually bound. */
    public HostAndPort address() {
        return listener.address();
    }

    /**
     * Returns the environment through which servers report their metrics and readiness to this one.
     */
    public ServerEnvironment environment() {
        return environment;
    }

    /**
     * Reports that all servers have started. From now on, only their own checks decide {@code
     * /readyz}.
     */
    public void markRunning() {
        readiness.enter(ProcessReadiness.Phase.RUNNING);
    }

    /** Makes {@code /readyz} fail from now on. */
    public void markStopping() {
        readiness.enter(ProcessReadiness.Phase.STOPPING);
    }

    @Override
    public void close() {
        listener.close();
        metrics.close();
    }
}

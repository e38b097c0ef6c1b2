package io.flaredb.node.monitor;

import io.flaredb.net.HostAndPort;
import io.flaredb.rpc.CannotListenException;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.http.HttpCall;
import io.flaredb.rpc.http.HttpListener;
import io.flaredb.rpc.http.HttpReply;
import io.flaredb.rpc.http.HttpRoute;
import io.flaredb.storage.datadir.OpenFileLimits;
import io.grpc.Status;
import io.grpc.StatusException;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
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
     * @throws CannotListenException if no port can be bound
     */
    public MonitoringServer(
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
                "/metrics", call -> authenticated(call, "/metrics", metrics::scrape));
    }

    /** Runs a handler for any node or user. Without TLS, every caller is accepted. */
    private CompletableFuture<HttpReply> authenticated(
            HttpCall call, String path, Supplier<CompletableFuture<HttpReply>> handler) {
        AccessControl access = environment.accessControl();
        try {
            var _ =
                    access.authenticate(
                            call.certificates().isEmpty() ? null : call.certificates().getFirst(),
                            call.authorization());
        } catch (StatusException e) {
            Status status = e.getStatus();
            access.audit()
                    .denied(
                            CallerIdentity.ANONYMOUS.from(call.remoteAddress()),
                            "GET " + path,
                            status);
            return CompletableFuture.completedFuture(
                    HttpReply.text(
                            status.getCode() == Status.Code.UNAVAILABLE ? 503 : 401,
                            String.valueOf(status.getDescription())));
        }
        return handler.get();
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
                    throw e;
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

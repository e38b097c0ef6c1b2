package io.flaredb.etcd.gateway;

import io.flaredb.etcd.monitor.EtcdMetrics;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.AlarmRequest;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.service.EtcdMaintenanceService;
import io.flaredb.etcd.service.KeySpaceClient;
import io.flaredb.rpc.http.HttpReply;
import io.flaredb.server.request.RequestContext;
import io.grpc.Status;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Serves etcd's requests for its version, health and metrics. Thread-safe. */
final class EtcdProbes {
    static final String METRICS = "/metrics";

    /** The checks of {@code /livez} and {@code /readyz}, each at its own path. */
    private static final List<String> CHECKS =
            List.of(
                    "/livez/serializable_read",
                    "/readyz/data_corruption",
                    "/readyz/serializable_read",
                    "/readyz/linearizable_read",
                    "/readyz/non_learner");

    static final Set<String> PATHS =
            Stream.concat(
                            Stream.of("/version", "/health", "/livez", "/readyz", METRICS),
                            CHECKS.stream())
                    .collect(Collectors.toUnmodifiableSet());

    /** Bounds the wait for the leader if this node has no replica that can serve a read. */
    private static final RequestContext LIVENESS = KeySpaceClient.asNode(Duration.ofMillis(500));

    private static final KeySpaceRequest ALARMS =
            KeySpaceRequest.newBuilder().setAlarm(AlarmRequest.getDefaultInstance()).build();
    private static final HttpReply VERSION =
            new HttpReply(
                    200,
                    HttpResponder.JSON,
                    "{\"etcdserver\":\"%s\",\"etcdcluster\":\"%s\",\"storage\":\"%<s\"}"
                            .formatted(
                                    EtcdMaintenanceService.ETCD_VERSION,
                                    EtcdMaintenanceService.MINOR_VERSION));

    private final KeySpaceClient keySpace;
    private final EtcdMetrics metrics;

    EtcdProbes(KeySpaceClient keySpace, EtcdMetrics metrics) {
        this.keySpace = keySpace;
        this.metrics = metrics;
    }

    /** Returns the reply for one of {@link #PATHS}. The future does not fail. */
    CompletableFuture<HttpReply> get(String path, Map<String, List<String>> query) {
        return switch (path) {
            case "/version" -> CompletableFuture.completedFuture(VERSION);
            case "/health" -> health(query);
            case METRICS ->
                    metrics.scrape()
                            .exceptionally(error ->
                                    HttpReply.text(500, "cannot collect the metrics: " + error));
            default -> runChecks(path, query);
        };
    }

    private CompletableFuture<HttpReply> runChecks(String path, Map<String, List<String>> query) {
        List<String> excluded = query.getOrDefault("exclude", List.of());
        CompletableFuture<String> report = CompletableFuture.completedFuture("");
        for (String check : CHECKS) {
            String name = check.substring(check.lastIndexOf('/') + 1);
            if (check.equals(path) || (check.startsWith(path) && !excluded.contains(name))) {
                report =
                        report.thenCombine(
                                run(check).handle((_, error) -> lineOf(name, error)),
                                String::concat);
            }
        }
        return report.thenApply(lines ->
                lines.contains("[-]")
                        ? HttpReply.text(503, lines)
                        : HttpReply.text(200, query.containsKey("verbose") ? lines + "ok" : "ok"));
    }

    private CompletableFuture<?> run(String check) {
        return switch (check) {
            case "/livez/serializable_read" ->
                    keySpace.readReplica(ALARMS, LIVENESS)
                            .exceptionallyCompose(error ->
                                    isStorageFailure(error)
                                            ? CompletableFuture.failedFuture(error)
                                            : CompletableFuture.completedFuture(null));
            case "/readyz/serializable_read" ->
                    keySpace.readReplica(ALARMS, KeySpaceClient.AS_NODE);
            case "/readyz/linearizable_read" -> keySpace.state(KeySpaceClient.AS_NODE);
            // In etcd, one member's alarm fails all probes. Here the other nodes keep serving.
            case "/readyz/data_corruption" ->
                    keySpace.isCorrupt()
                            ? CompletableFuture.failedFuture(
                                    Status.UNAVAILABLE
                                            .withDescription("alarm activated: CORRUPT")
                                            .asException())
                            : CompletableFuture.completedFuture(null);
            // Every member serves every call.
            default -> CompletableFuture.completedFuture(null);
        };
    }

    /** A restart does not help against other errors, such as a lost quorum or overload. */
    private static boolean isStorageFailure(Throwable error) {
        Status.Code code = Status.fromThrowable(error).getCode();
        return code == Status.Code.INTERNAL || code == Status.Code.DATA_LOSS;
    }

    /** The message of a storage failure may name a file or a key, and the caller is anonymous. */
    private static String lineOf(String name, @Nullable Throwable error) {
        if (error == null) {
            return "[+]%s ok\n".formatted(name);
        }
        return "[-]%s failed: %s\n"
                .formatted(
                        name,
                        isStorageFailure(error)
                                ? "see the server's log"
                                : Status.fromThrowable(error).getDescription());
    }

    private CompletableFuture<HttpReply> health(Map<String, List<String>> query) {
        if (keySpace.isCorrupt() && !query.getOrDefault("exclude", List.of()).contains("CORRUPT")) {
            return CompletableFuture.completedFuture(healthReply("ALARM CORRUPT"));
        }
        boolean isLocal = query.getOrDefault("serializable", List.of()).contains("true");
        boolean ignoresSpace = query.getOrDefault("exclude", List.of()).contains("NOSPACE");
        return (isLocal
                        ? keySpace.readReplica(ALARMS, KeySpaceClient.AS_NODE)
                        : keySpace.execute(ALARMS, KeySpaceClient.AS_NODE))
                .handle((response, error) -> {
                    if (error != null) {
                        return healthReply(problemOf(Status.fromThrowable(error)));
                    }
                    return healthReply(
                            ignoresSpace || response.getAlarm().getAlarmsCount() == 0
                                    ? ""
                                    : "ALARM NOSPACE");
                });
    }

    private static String problemOf(Status status) {
        if (MvccReader.IMPORTING.equals(status.getDescription())) {
            return "IMPORT NOT FINISHED";
        }
        return status.getCode() == Status.Code.UNAVAILABLE ? "RAFT NO LEADER" : "RANGE ERROR";
    }

    private static HttpReply healthReply(String problem) {
        return new HttpReply(
                problem.isEmpty() ? 200 : 503,
                HttpResponder.TEXT,
                "{\"health\":\"%s\",\"reason\":\"%s\"}".formatted(problem.isEmpty(), problem));
    }
}

package io.flaredb.etcd.gateway;

import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.AlarmRequest;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.service.EtcdMaintenanceService;
import io.flaredb.etcd.service.KeySpaceClient;
import io.flaredb.rpc.http.HttpReply;
import io.grpc.Status;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/** Serves etcd's requests for its version and health, which need no credentials. Thread-safe. */
record EtcdProbes(KeySpaceClient keySpace) {
    static final Set<String> PATHS = Set.of("/version", "/health", "/livez", "/readyz");

    private static final KeySpaceRequest ALARMS =
            KeySpaceRequest.newBuilder().setAlarm(AlarmRequest.getDefaultInstance()).build();
    private static final HttpReply OK = new HttpReply(200, HttpResponder.TEXT, "ok\n");
    private static final HttpReply NOT_READY =
            new HttpReply(503, HttpResponder.TEXT, "[-]linearizable_read failed\n");
    private static final HttpReply VERSION =
            new HttpReply(
                    200,
                    HttpResponder.JSON,
                    "{\"etcdserver\":\"%s\",\"etcdcluster\":\"%s\",\"storage\":\"%<s\"}"
                            .formatted(
                                    EtcdMaintenanceService.ETCD_VERSION,
                                    EtcdMaintenanceService.MINOR_VERSION));

    /** Returns the reply for one of {@link #PATHS}. The future does not fail. */
    CompletableFuture<HttpReply> get(String path, Map<String, List<String>> query) {
        return switch (path) {
            case "/version" -> CompletableFuture.completedFuture(VERSION);
            case "/livez" -> CompletableFuture.completedFuture(OK);
            case "/readyz" ->
                    keySpace.state(KeySpaceClient.AS_NODE)
                            .handle((unused, error) -> error == null ? OK : NOT_READY);
            default -> health(query);
        };
    }

    private CompletableFuture<HttpReply> health(Map<String, List<String>> query) {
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

package io.flaredb.etcd.service;

import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.server.request.RequestContext;
import java.util.concurrent.CompletableFuture;

/** Sends a request to a replica. */
@FunctionalInterface
interface ReplicaRoute {
    CompletableFuture<KeySpaceResponse> send(KeySpaceRequest request, RequestContext context);
}

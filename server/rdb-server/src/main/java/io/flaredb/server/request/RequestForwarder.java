package io.flaredb.server.request;

import io.flaredb.proto.kv.KvMethod;
import io.flaredb.server.cluster.ClusterClient;
import org.jspecify.annotations.Nullable;

/**
 * Executes the key-value requests that name no region, on the stores that have their keys.
 * Implementations must be thread-safe and must not block.
 */
public interface RequestForwarder {
    /**
     * Starts a request that has been validated and authorized. Never throws.
     *
     * @param local the first attempt, or null if this store cannot serve the request alone
     * @param responder receives a result or a failure, but never a region error
     */
    <Q, R> void forward(
            KvMethod<Q, R> method,
            Q request,
            RequestContext context,
            ClusterClient.@Nullable LocalAttempt<R> local,
            Responder<R> responder);

    /** Like {@link #forward}, but with {@link ClusterClient#sendScreened}. */
    <Q, R> void forwardScreened(
            KvMethod<Q, R> method, Q request, RequestContext context, Responder<R> responder);
}

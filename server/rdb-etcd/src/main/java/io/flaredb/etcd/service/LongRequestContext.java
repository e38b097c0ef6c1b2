package io.flaredb.etcd.service;

import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.proxy.KvProxy;
import io.flaredb.server.request.RequestContext;
import java.time.Duration;
import java.util.Objects;

/**
 * The context of a request that may take long. Without a deadline, it gets the longest timeout
 * instead of the default one.
 */
record LongRequestContext(RequestContext call) implements RequestContext {
    @Override
    public CallerIdentity caller() {
        return call.caller();
    }

    @Override
    public boolean isCancelled() {
        return call.isCancelled();
    }

    @Override
    public Duration remainingTime() {
        return Objects.requireNonNullElse(call.remainingTime(), KvProxy.MAX_TIMEOUT);
    }

    @Override
    public boolean hasResponseCapacity() {
        return call.hasResponseCapacity();
    }

    /** Returns a context with a deadline unchanged. */
    static RequestContext of(RequestContext call) {
        return call.remainingTime() == null ? new LongRequestContext(call) : call;
    }
}

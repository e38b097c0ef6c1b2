package io.flaredb.etcd.service;

import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.request.RequestContext;
import java.util.function.BooleanSupplier;

/**
 * The context of an etcd call that consists of other requests, such as {@code Lock}.
 *
 * @param logName the name under which logs list these requests
 */
public record CompositeCall(CallerIdentity caller, String logName, BooleanSupplier isAbandoned)
        implements RequestContext {
    @Override
    public boolean isCancelled() {
        return isAbandoned.getAsBoolean();
    }
}

package io.flaredb.etcd.service;

import com.google.common.collect.Comparators;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.proxy.KvProxy;
import io.flaredb.server.request.RequestContext;
import io.grpc.Deadline;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The context of an etcd call that consists of other requests, such as {@code Lock}.
 *
 * @param logName the name under which logs list these requests
 */
public record CompositeCall(
        CallerIdentity caller,
        String logName,
        @Nullable Deadline deadline,
        BooleanSupplier isAbandoned)
        implements RequestContext {
    @Override
    public boolean isCancelled() {
        return isAbandoned.getAsBoolean();
    }

    /**
     * A request gets at least about the default timeout, because a call cleans up after its
     * deadline.
     */
    @Override
    public Duration remainingTime() {
        long nanos = deadline == null ? 0 : deadline.timeRemaining(TimeUnit.NANOSECONDS);
        return Comparators.max(Duration.ofNanos(nanos), KvProxy.timeoutFor(null));
    }
}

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
 * @param isCancellable whether an abort of the call cancels them
 */
public record CompositeCall(
        CallerIdentity caller,
        String logName,
        @Nullable Deadline deadline,
        BooleanSupplier isAborted,
        boolean isCancellable)
        implements RequestContext {
    @Override
    public boolean isCancelled() {
        return isCancellable && isAborted.getAsBoolean();
    }

    /**
     * A request gets at least about the default timeout, because a call cleans up after its
     * deadline. The cleanup gets no more, because a late deletion could overtake a retry of the
     * call.
     */
    @Override
    public @Nullable Duration remainingTime() {
        if (deadline == null && !isAborted.getAsBoolean()) {
            return null;
        }
        long nanos = deadline == null ? 0 : deadline.timeRemaining(TimeUnit.NANOSECONDS);
        return Comparators.max(Duration.ofNanos(nanos), KvProxy.timeoutFor(null));
    }
}

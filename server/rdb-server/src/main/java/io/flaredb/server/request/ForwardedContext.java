package io.flaredb.server.request;

import io.flaredb.rpc.auth.CallerIdentity;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The context of a request that a node has forwarded to this store, or that this store forwards.
 *
 * @param caller the user
 * @param transport the context of the call
 * @param isSuperseded whether the request has ended through another attempt or a timeout
 */
record ForwardedContext(
        CallerIdentity caller, RequestContext transport, BooleanSupplier isSuperseded)
        implements RequestContext {
    @Override
    public boolean isCancelled() {
        return transport.isCancelled() || isSuperseded.getAsBoolean();
    }

    @Override
    public @Nullable Duration remainingTime() {
        return transport.remainingTime();
    }

    @Override
    public boolean hasResponseCapacity() {
        return transport.hasResponseCapacity();
    }

    @Override
    public Executor writeExecutor() {
        return transport.writeExecutor();
    }

    @Override
    public @Nullable Executor memoryReadExecutor() {
        return transport.memoryReadExecutor();
    }

    @Override
    public boolean mayBlockCallingThread() {
        return transport.mayBlockCallingThread();
    }
}

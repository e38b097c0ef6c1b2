package io.flaredb.server.request;

import io.flaredb.rpc.auth.CallerIdentity;
import java.time.Duration;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * The context of a request that a node has forwarded on behalf of a user.
 *
 * @param caller the user
 * @param transport the context of the node's call
 */
record ForwardedContext(CallerIdentity caller, RequestContext transport) implements RequestContext {
    @Override
    public boolean isCancelled() {
        return transport.isCancelled();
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

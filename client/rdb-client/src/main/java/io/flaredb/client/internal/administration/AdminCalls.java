package io.flaredb.client.internal.administration;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.auth.PolicyChangeResponse;
import io.flaredb.proto.kv.MessageFields;
import io.grpc.MethodDescriptor;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Runs administrative requests, each with the client's timeout, and waits for them. Thread-safe.
 */
public record AdminCalls(Backend backend, OperationRunner runner) {
    @CanIgnoreReturnValue
    public <T extends @Nullable Object> T read(Function<Deadline, CompletableFuture<T>> request) {
        return FutureWaiter.read(runner.start(request));
    }

    /** Like {@link #read}, but an interrupt leaves the outcome unknown. */
    @CanIgnoreReturnValue
    public <T extends @Nullable Object> T change(Function<Deadline, CompletableFuture<T>> request) {
        return FutureWaiter.change(runner.start(request));
    }

    /** Calls {@link Backend#queryPd} for an RPC that has no arguments. */
    public <Q, R> R queryPd(MethodDescriptor<Q, R> method) {
        Q request = MessageFields.empty(method.getRequestMarshaller());
        return read(deadline -> backend.queryPd(method, request, deadline));
    }

    /** See {@link Backend#changePd}. */
    @CanIgnoreReturnValue
    public <Q, R> R changePd(MethodDescriptor<Q, R> method, Q request, String unknownOutcome) {
        return change(deadline -> backend.changePd(method, request, unknownOutcome, deadline));
    }

    /** Changes users or roles. The request must have its request ID. */
    public <Q> PolicyChangeResponse changePolicy(
            MethodDescriptor<Q, PolicyChangeResponse> method, Q request) {
        return changePd(method, request, "the users and roles may have been changed");
    }
}

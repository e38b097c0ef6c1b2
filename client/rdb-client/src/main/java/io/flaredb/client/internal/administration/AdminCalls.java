package io.flaredb.client.internal.administration;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.concurrent.AdminThreads;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.remote.RegionAdmin;
import io.flaredb.client.internal.remote.RemoteBackend;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.auth.PolicyChangeResponse;
import io.grpc.MethodDescriptor;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.LongFunction;

/**
 * Runs administrative operations, each with the client's timeout, and waits for them. An operation
 * is blocking code on its own thread. An interrupt of the caller ends only the wait, and the
 * operation continues. Thread-safe.
 */
public final class AdminCalls {
    private final Backend backend;
    private final OperationRunner runner;

    public AdminCalls(Backend backend, OperationRunner runner) {
        this.backend = backend;
        this.runner = runner;
    }

    <T> T read(BiFunction<Backend, Deadline, T> operation) {
        return FutureWaiter.read(start(operation));
    }

    /** Like {@link #read}, but an interrupt leaves the outcome unknown. */
    @CanIgnoreReturnValue
    <T> T change(BiFunction<Backend, Deadline, T> operation) {
        return FutureWaiter.change(start(operation));
    }

    /** Like {@link #change}, for the replicas of a region. */
    void changeRegion(BiConsumer<RegionAdmin, Deadline> operation) {
        change((_, deadline) -> {
            operation.accept(remote(backend).regionAdmin(), deadline);
            return true;
        });
    }

    private <T> CompletableFuture<T> start(BiFunction<Backend, Deadline, T> operation) {
        return runner.start(
                deadline -> AdminThreads.start(() -> operation.apply(backend, deadline)));
    }

    /** Rejects an embedded store. */
    static RemoteBackend remote(Backend backend) {
        if (backend instanceof RemoteBackend remote) {
            return remote;
        }
        throw new RequestRejectedException(
                "this operation requires a cluster; an embedded store has one replica per region");
    }

    /** See {@link Backend#queryPd}. */
    public <Q, R> R queryPd(MethodDescriptor<Q, R> method, LongFunction<Q> request) {
        return read((_, deadline) -> backend.queryPd(method, request, deadline));
    }

    /** See {@link Backend#changePd}. */
    @CanIgnoreReturnValue
    public <Q, R> R changePd(
            MethodDescriptor<Q, R> method, LongFunction<Q> request, String unknownOutcome) {
        return change((_, deadline) -> backend.changePd(method, request, unknownOutcome, deadline));
    }

    /** Changes users or roles. The request must have its request ID. */
    public <Q> PolicyChangeResponse changePolicy(
            MethodDescriptor<Q, PolicyChangeResponse> method, LongFunction<Q> request) {
        return changePd(method, request, "the users and roles may have been changed");
    }
}

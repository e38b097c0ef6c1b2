package io.flaredb.client.internal.pd;

import io.flaredb.client.RequestRejectedException;
import io.flaredb.net.connect.PdLocator;
import io.flaredb.net.flow.Deadline;
import io.grpc.MethodDescriptor;
import java.util.concurrent.CompletableFuture;

/** A store's connections to the members of the placement driver. Thread-safe. */
public interface PdChannel extends AutoCloseable {
    PdLocator locator();

    /**
     * Makes one attempt to call the leader, and reports a failure to the locator. Only a {@link
     * RequestRejectedException} is permanent; its cause has the gRPC status, if there is one.
     */
    <Q, R> CompletableFuture<R> callLeaderAt(
            String address, MethodDescriptor<Q, R> method, Q request, Deadline deadline);

    @Override
    void close();
}

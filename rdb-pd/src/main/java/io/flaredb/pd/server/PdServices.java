package io.flaredb.pd.server;

import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.rpc.RpcServer;
import io.grpc.BindableService;
import java.time.Duration;
import java.util.List;

/**
 * The gRPC services through which clients and stores reach a {@link PdNode}. Any server can serve
 * them, whether or not the node is initialized. Thread-safe.
 *
 * <p>Start the server with {@link #all}, and then call {@link PdNode#serveRaftWith} and {@link
 * PdNode#start}. To shut down, call {@link PdNode#resign}, stop accepting calls, call {@link
 * #finish}, close the server, and close the node.
 */
public final class PdServices {
    private final PdNode node;
    private final PlacementDriverService service;

    public PdServices(PdNode node) {
        this.node = node;
        this.service = new PlacementDriverService(node);
    }

    public List<BindableService> all() {
        return List.of(service);
    }

    /** Makes the server's health service report a member that knows no leader. */
    public void reportHealthTo(RpcServer server) {
        server.setHealthCondition(
                PlacementDriverGrpc.SERVICE_NAME,
                () -> !node.isInitialized() || node.info().getLeaderId() != 0);
    }

    /** Closes the timestamp streams and waits up to {@code timeout} for queued metadata writes. */
    public void finish(Duration timeout) {
        service.finish(timeout);
    }
}

package io.flaredb.pd.server;

import io.flaredb.net.HostAndPort;
import io.flaredb.pd.membership.MembershipManager;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.tunnel.TunnelService;
import io.flaredb.rpc.version.ClusterVersion;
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
    private final MembershipManager manager;
    private final MembershipService membership;
    private final LeaderForwarder forwarder;

    /**
     * Creates the services, and starts to manage the node's membership.
     *
     * @param join addresses at which the cluster can be found; may be empty
     * @param onRemoved called when the node's member has been removed; either {@link
     *     PdNode#discardMember} or {@link PdNode#failAsRemoved}
     */
    public PdServices(PdNode node, List<HostAndPort> join, Runnable onRemoved) {
        this.node = node;
        this.manager = new MembershipManager(node, join, onRemoved);
        this.membership = new MembershipService(node, manager);
        this.service = new PlacementDriverService(node, membership);
        this.forwarder =
                new LeaderForwarder(
                        node::remoteLeaderAddress,
                        node.options().environment().channelCredentials());
        ClusterVersion.registerGauge(
                node.options().environment().meterRegistry(),
                "pd",
                () -> node.state().clusterVersion());
        manager.start();
    }

    public List<BindableService> all() {
        return List.of(forwarder.wrap(service), forwarder.wrap(new AuthService(node)), membership);
    }

    /** Allows tunnels to the members and stores that the node knows. */
    public void describeClusterTo(TunnelService tunnels) {
        tunnels.addView(node::clusterId, this::isAdvertised);
    }

    private boolean isAdvertised(String address) {
        StoreRecord store = node.state().storeAt(address);
        return (store != null && store.lifecycle() != StoreLifecycle.STORE_LIFECYCLE_DECOMMISSIONED)
                || node.info().getMembersList().stream()
                        .anyMatch(member -> member.getAddress().equals(address));
    }

    /** Makes the server's health service report a member that knows no leader. */
    public void reportHealthTo(RpcServer server) {
        server.setHealthCondition(
                PlacementDriverGrpc.SERVICE_NAME,
                "the PD member knows no leader; a majority of the members may be unreachable",
                () -> !node.isInitialized() || node.info().getLeaderId() != 0);
    }

    /** Closes the timestamp streams and waits up to {@code timeout} for queued metadata writes. */
    public void finish(Duration timeout) {
        manager.close();
        forwarder.close();
        service.finish(timeout);
    }
}

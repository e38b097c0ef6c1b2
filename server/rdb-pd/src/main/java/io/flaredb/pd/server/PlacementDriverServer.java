package io.flaredb.pd.server;

import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.membership.JoinListCheck;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.rebuild.GenerationMonitor;
import io.flaredb.pd.rebuild.PdRebuildService;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.pd.GetClusterInfoRequest;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PdMember;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.rpc.EventLoops;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.address.AddressVerifier;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.rpc.auth.PolicyReceiver;
import io.flaredb.rpc.monitor.ServerStatus;
import io.flaredb.rpc.peer.PeerMonitor;
import io.flaredb.rpc.tunnel.TunnelService;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/** Serves one member of the placement driver on its own port. Thread-safe. */
public final class PlacementDriverServer implements AutoCloseable {
    private static final Duration GRACE = Duration.ofSeconds(5);
    private static final Duration CLONE_PROBE_TIMEOUT = Duration.ofSeconds(3);

    private final PdNode node;
    private final PdServices services;
    private final RpcServer rpc;
    private final ServerAddress address;
    private final GenerationMonitor generation;
    private final PeerMonitor peers;

    private PlacementDriverServer(
            PdNode node,
            PdServices services,
            RpcServer rpc,
            ServerAddress address,
            PeerMonitor peers) {
        this.peers = peers;
        this.node = node;
        this.services = services;
        this.rpc = rpc;
        this.address = address;
        this.generation = new GenerationMonitor(node, List.of(), node::failAsSuperseded);
    }

    /**
     * Opens the data directory and starts the server. Creates a cluster if the directory is missing
     * or empty. The only member of a cluster is ready for requests when this method returns.
     *
     * @param address the listen address; port 0 selects a free port
     * @param onFatal see {@link PdNode#open}
     * @throws io.flaredb.storage.StorageException if the data directory cannot be opened
     * @throws io.flaredb.rpc.CannotListenException if the address cannot be bound
     */
    public static PlacementDriverServer start(
            HostAndPort address, Path dataDir, PdOptions options, Consumer<Throwable> onFatal) {
        return start(ServerAddress.of(address), dataDir, List.of(), options, onFatal);
    }

    /**
     * Starts a server that creates no cluster unless {@code join} is empty. With an empty
     * directory, it waits until the leader adds it.
     *
     * @param join addresses at which the cluster can be found
     * @param onFatal also called when the member has been removed
     * @throws PlacementDriverException.WrongCluster if {@code join} leads to another cluster than
     *     the directory's, or if the member is running at its former address
     */
    public static PlacementDriverServer start(
            ServerAddress address,
            Path dataDir,
            List<HostAndPort> join,
            PdOptions options,
            Consumer<Throwable> onFatal) {
        PdNode node = PdNode.open(dataDir, options, onFatal);
        try {
            return serve(address, node, join, options, join.isEmpty());
        } catch (RuntimeException | Error e) {
            node.close();
            throw e;
        }
    }

    /**
     * Starts and serves an open node. It verifies a new advertised address before it creates a
     * cluster or starts the member. Closing the server closes the node. If this method throws, the
     * caller must close the node.
     */
    public static PlacementDriverServer serve(
            ServerAddress requested,
            PdNode node,
            List<HostAndPort> join,
            PdOptions options,
            boolean createCluster) {
        String mismatch =
                JoinListCheck.findMismatch(
                        node.clusterId(),
                        requested.advertised(),
                        join,
                        options.environment().channelCredentials());
        if (mismatch != null) {
            throw new PlacementDriverException.WrongCluster("the data directory " + mismatch);
        }
        PdServices services = new PdServices(node, join, node::failAsRemoved);
        PeerMonitor peers =
                new PeerMonitor(
                        options.environment(), requested.advertised(), node::clusterId, join);
        peers.addSource(() -> node.addresses().members().stream().map(PdMember::getAddress));
        peers.addSource(() ->
                node.state().stores().values().stream()
                        .filter(store ->
                                store.lifecycle() != StoreLifecycle.STORE_LIFECYCLE_DECOMMISSIONED)
                        .map(StoreRecord::address));
        RpcServer rpc;
        try {
            options.environment().condition().compareClocks(); // before credentials are checked
            rpc =
                    RpcServer.start(
                            requested.listen(),
                            options.environment(),
                            services.all(),
                            GRACE,
                            new EventLoops());
        } catch (RuntimeException e) {
            peers.close();
            throw e;
        }
        ServerAddress address = requested.boundTo(rpc.address().port());
        PlacementDriverServer server =
                new PlacementDriverServer(node, services, rpc, address, peers);
        try {
            AddressVerifier verifier =
                    new AddressVerifier(options.environment().channelCredentials());
            rpc.add(verifier.service());
            peers.start(rpc, address.advertised());
            options.environment()
                    .statuses()
                    .add(() ->
                            new ServerStatus(
                                    address.advertised().toString(),
                                    peers.contacts(),
                                    Optional.empty()));
            services.describeClusterTo(TunnelService.serve(rpc, address));
            // The member persists the policy when it applies the Raft log.
            rpc.add(
                    new PolicyReceiver(
                            node::clusterId,
                            push ->
                                    options.environment()
                                            .accessControl()
                                            .update(push.getPolicy())));
            checkNotCloned(node, address.advertised());
            node.verifyNewAddress(verifier, address, join);
            if (createCluster && !node.isInitialized()) {
                node.createCluster();
            }
            node.serveRaftWith(rpc::add);
            server.generation.startMember(address.advertised().toString());
            rpc.add(new PdRebuildService(node, null));
        } catch (RuntimeException | Error e) {
            server.close();
            throw e;
        }
        services.reportHealthTo(rpc);
        rpc.becomeReady();
        return server;
    }

    /** Rejects a member with a new address if it also runs at its former one. */
    private static void checkNotCloned(PdNode node, HostAndPort address) {
        HostAndPort former = node.addresses().of(node.memberId());
        if (former == null || former.equals(address)) {
            return;
        }
        GetClusterInfoResponse other =
                node.call(
                                former,
                                PlacementDriverGrpc.getGetClusterInfoMethod(),
                                GetClusterInfoRequest.getDefaultInstance(),
                                CLONE_PROBE_TIMEOUT)
                        .await();
        // The former address may lead to this process, which names no responder before it starts.
        if (other != null
                && other.getClusterId() == node.clusterId()
                && other.getResponder().getId() == node.memberId()) {
            throw new PlacementDriverException.WrongCluster(
                    "the data directory is a copy of that of PD member %s, which is running at %s; to add a member, start with an empty data directory and --join"
                            .formatted(Long.toUnsignedString(node.memberId()), former));
        }
    }

    /** Returns the advertised address, with the actual port. */
    public HostAndPort address() {
        return address.advertised();
    }

    /** Returns the listen address and the advertised address, with the actual ports. */
    public ServerAddress addresses() {
        return address;
    }

    public PdNode node() {
        return node;
    }

    /** Returns the cluster ID, or 0 if the node is uninitialized. */
    public long clusterId() {
        return node.clusterId();
    }

    /**
     * Transfers leadership, stops accepting requests, closes the timestamp streams, waits a few
     * seconds for in-flight requests, and closes the data directory. Idempotent.
     */
    @Override
    public void close() {
        peers.close();
        generation.close();
        node.resign();
        rpc.stopAccepting();
        services.finish(GRACE);
        rpc.close();
        node.close();
    }
}

package io.flaredb.node;

import com.google.common.base.Preconditions;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.init.ClusterInitService;
import io.flaredb.pd.membership.JoinListCheck;
import io.flaredb.pd.rebuild.GenerationMonitor;
import io.flaredb.pd.rebuild.PdRebuildService;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.server.PdServices;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.server.placement.PdException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.meta.StoreIdentity;
import io.grpc.ChannelCredentials;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Serves a store and a member of the placement driver (PD) on one port. */
public final class NodeServer implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(NodeServer.class);

    private static final Duration CATCH_UP_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration STOP_GRACE = Duration.ofSeconds(5);

    private final NodeDirectory directory;
    private final List<HostAndPort> join;
    private final ChannelCredentials credentials;
    private final PdNode pd;
    private final PdServices pdServices;
    private final StoreServer store;
    private final ClusterInitService init;
    private final GenerationMonitor generation;

    private volatile boolean failed;

    private NodeServer(
            NodeDirectory directory,
            ServerAddress address,
            List<HostAndPort> join,
            StoreOptions storeOptions,
            PdOptions pdOptions,
            Consumer<Throwable> onFatal) {
        this.directory = directory;
        this.join = join;
        this.credentials = storeOptions.environment().channelCredentials();
        Consumer<Throwable> fail =
                failure -> {
                    onFatal.accept(failure);
                    failed = true;
                };
        pd = PdNode.open(directory.pd(), pdOptions, fail);
        try {
            // A new store would not own the regions, so no key would be reachable.
            if (join.isEmpty()
                    && !pd.state().stores().isEmpty()
                    && !DataDirectory.isDataDirectory(directory.store())) {
                throw directory.unusable(
                        "has no \"store\" subdirectory, but its PD has a registered store; restore the subdirectory, or use another --data-dir");
            }
            pdServices = new PdServices(pd, join, pd::discardMember);
            store =
                    StoreServer.listen(
                            directory.store(),
                            address,
                            join,
                            storeOptions.withPdCandidate(true),
                            pdServices.all(),
                            fail);
        } catch (RuntimeException | Error e) {
            pd.close();
            throw e;
        }
        generation =
                new GenerationMonitor(
                        pd,
                        Stream.concat(join.stream(), Stream.of(addresses().local())).toList(),
                        pd::discardMember);
        init =
                new ClusterInitService(
                        pd,
                        () -> identity().clusterId(),
                        store.addresses(),
                        join,
                        store.addressVerifier(),
                        credentials);
    }

    /**
     * Starts a node and returns when it is ready or has failed. There is no time limit: a new node
     * waits for {@code flaredb init}, and a restarted node waits for a PD leader.
     *
     * @param join the addresses through which the node finds its cluster; may include its own
     * @param onFatal see {@link PdNode#open}
     * @throws DataDirectoryUnusableException if the data directory does not belong to this node or
     *     cluster
     * @throws CancellationException if the thread is interrupted
     * @see StoreServer#join
     */
    public static NodeServer start(
            NodeDirectory directory,
            ServerAddress address,
            List<HostAndPort> join,
            StoreOptions storeOptions,
            PdOptions pdOptions,
            Consumer<Throwable> onFatal) {
        Preconditions.checkArgument(!join.isEmpty(), "a node needs an address to join");
        return new NodeServer(directory, address, join, storeOptions, pdOptions, onFatal).serve();
    }

    /**
     * Like {@link #start}, for the only node of a cluster, which it creates if necessary. It
     * accepts a store that has lost writes, because no other replica could restore them.
     */
    public static NodeServer startAlone(
            NodeDirectory directory,
            ServerAddress address,
            StoreOptions storeOptions,
            PdOptions pdOptions,
            Consumer<Throwable> onFatal) {
        return new NodeServer(
                        directory,
                        address,
                        List.of(),
                        storeOptions.withAllowDataLoss(true),
                        pdOptions,
                        onFatal)
                .serve();
    }

    private NodeServer serve() {
        try {
            checkBeforeServing();
            if (join.isEmpty() && !pd.isInitialized()) {
                pd.createCluster();
            }
            startPd();
            joinCluster();
            return this;
        } catch (RuntimeException | Error e) {
            close();
            throw e;
        }
    }

    /** Runs before the PD member starts, because the member publishes its address. */
    private void checkBeforeServing() {
        long storeCluster = identity().clusterId();
        if (storeCluster != 0 && pd.isInitialized() && storeCluster != pd.clusterId()) {
            throw directory.unusable(
                    "has a store of cluster %s and a PD member of cluster %s; restore the directory as a whole"
                            .formatted(
                                    Long.toUnsignedString(storeCluster),
                                    Long.toUnsignedString(pd.clusterId())));
        }
        checkJoinListLeadsToOwnCluster();
        if (clusterId() == 0) {
            // The other nodes may not be running yet. They check the address later.
            store.addressVerifier().verify(addresses(), List.of(), Duration.ZERO);
        } else if (pd.isInitialized()) {
            store.checkNotRunningAt(pd.addresses().addressOf(pd.memberId()));
            checkNotRolledBack();
            pd.verifyNewAddress(store.addressVerifier(), addresses(), join);
        }
    }

    /**
     * Keeps a member that has lost votes and log entries from voting. The PD tracks only the
     * store's log position, which is rolled back with the member's. The wait for a leader is short,
     * because an election may need this member.
     */
    private void checkNotRolledBack() {
        if (identity().clusterId() == 0 || pd.addresses().members().size() <= 1) {
            return;
        }
        try {
            store.checkNotRejected(pd.options().electionTimeout());
        } catch (PdException e) {
            // A member of a replaced PD must not start later, when no store can report that.
            generation.retireIfSuperseded();
            throw directory.unusable(
                    "cannot rejoin its cluster, so its PD member was not started: "
                            + e.getMessage());
        }
    }

    private void checkJoinListLeadsToOwnCluster() {
        String mismatch =
                JoinListCheck.findMismatch(clusterId(), store.address(), join, credentials);
        if (mismatch != null) {
            throw directory.unusable(mismatch);
        }
    }

    private void startPd() {
        pd.describeClusterWith(store::clusterInfo);
        pd.serveRaftWith(store.rpc()::add);
        generation.startMember(store.address().toString());
        pdServices.reportHealthTo(store.rpc());
        pdServices.describeClusterTo(store.tunnels());
        store.rpc().add(init);
        store.rpc().add(new PdRebuildService(pd, addresses().local()));
    }

    private void joinCluster() {
        if (clusterId() == 0) {
            LOG.info(
                    "listening on {}; waiting until --join leads to a cluster; a new cluster needs 'flaredb init'",
                    addresses().listen());
        }
        while (!failed) {
            try {
                store.join();
                // A rolling restart may stop the next member as soon as this node is ready.
                if (!failed
                        && !pd.awaitCatchUp(CATCH_UP_TIMEOUT)
                        && !Thread.currentThread().isInterrupted()) {
                    LOG.warn(
                            "reporting ready although the PD member has not caught up with its leader");
                }
                return;
            } catch (PdException e) {
                if (!e.isRetryable() || e.isAddressTaken()) {
                    throw e;
                }
                checkJoinListLeadsToOwnCluster(); // The other nodes may have started by now.
            }
        }
    }

    /** Returns 0 until the node belongs to a cluster. */
    public long clusterId() {
        return pd.isInitialized() ? pd.clusterId() : identity().clusterId();
    }

    /** Returns the store's identity. Its IDs are 0 until the store has registered. */
    public StoreIdentity identity() {
        return store.node().assignedIdentity();
    }

    /** Returns the store, through which other ports of the process send their requests. */
    public StoreServer store() {
        return store;
    }

    /** Also serves at an address that is not advertised. Closes the node if that fails. */
    public ServerAddress listenAlso(ServerAddress other) {
        try {
            return other.boundTo(store.rpc().listenAlso(other.listen()));
        } catch (RuntimeException e) {
            close();
            throw e;
        }
    }

    /** Returns the advertised address. */
    public HostAndPort address() {
        return store.address();
    }

    public ServerAddress addresses() {
        return store.addresses();
    }

    /** Transfers PD and region leadership while the port is still open, and then shuts down. */
    @Override
    public void close() {
        init.close();
        generation.close();
        pd.resign();
        store.close(() -> pdServices.finish(STOP_GRACE));
        pd.close();
    }
}

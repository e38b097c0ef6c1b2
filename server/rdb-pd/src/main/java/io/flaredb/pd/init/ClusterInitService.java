package io.flaredb.pd.init;

import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.driver.BootstrapSpec;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.node.ClusterInitGrpc;
import io.flaredb.proto.node.GetNodeInfoRequest;
import io.flaredb.proto.node.GetNodeInfoResponse;
import io.flaredb.proto.node.InitClusterRequest;
import io.flaredb.proto.node.InitClusterResponse;
import io.flaredb.proto.pd.ClusterConfig;
import io.flaredb.proto.pd.PendingBootstrap;
import io.flaredb.rpc.address.AddressVerifier;
import io.flaredb.rpc.address.OneShotCall;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.OnBehalfOf;
import io.flaredb.rpc.version.ClusterVersion;
import io.grpc.ChannelCredentials;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Implements the ClusterInit service of nodepb.proto for one node. Thread-safe. */
public final class ClusterInitService extends ClusterInitGrpc.ClusterInitImplBase
        implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterInitService.class);

    private static final Set<Integer> PD_MEMBER_COUNTS = Set.of(1, 3, 5);
    private static final long FIRST_MEMBER_ID = 1;
    private static final int MAX_CALLS_IN_FLIGHT = 16;
    private static final Duration FORWARD_TIMEOUT = Duration.ofSeconds(30);

    private final long nodeId = new SecureRandom().nextLong(1, Long.MAX_VALUE);
    private final Semaphore calls = new Semaphore(MAX_CALLS_IN_FLIGHT);
    private final PdNode pd;
    private final LongSupplier storeClusterId;
    private final ServerAddress address;
    private final List<HostAndPort> join;
    private final AddressVerifier verifier;
    private final ChannelCredentials credentials;

    private boolean closed; // guarded by this

    /**
     * Creates the service.
     *
     * @param pd the node's started PD member, which may be uninitialized
     * @param storeClusterId returns the cluster of the node's store, or 0. It must not block
     * @param address the node's addresses, with the actual ports
     */
    public ClusterInitService(
            PdNode pd,
            LongSupplier storeClusterId,
            ServerAddress address,
            List<HostAndPort> join,
            AddressVerifier verifier,
            ChannelCredentials credentials) {
        this.pd = pd;
        this.storeClusterId = storeClusterId;
        this.address = address;
        this.join = List.copyOf(join);
        this.verifier = verifier;
        this.credentials = credentials;
    }

    @Override
    public void getNodeInfo(GetNodeInfoRequest request, StreamObserver<GetNodeInfoResponse> out) {
        out.onNext(info());
        out.onCompleted();
    }

    private GetNodeInfoResponse info() {
        long memberClusterId = pd.clusterId();
        return GetNodeInfoResponse.newBuilder()
                .setNodeId(nodeId)
                .setVersion(pd.options().version())
                .setClusterId(memberClusterId != 0 ? memberClusterId : storeClusterId.getAsLong())
                .setAddress(address.advertised().toString())
                .addAllJoin(join.stream().map(HostAndPort::toString).toList())
                .build();
    }

    @Override
    public void initCluster(InitClusterRequest request, StreamObserver<InitClusterResponse> out) {
        if (!calls.tryAcquire()) {
            out.onError(failure(Status.ABORTED, "too many init requests are in flight"));
            return;
        }
        // Without a cancel handler, responding to a cancelled call throws.
        ((ServerCallStreamObserver<InitClusterResponse>) out).setOnCancelHandler(() -> {});
        CallerIdentity caller = CallerIdentity.current();
        Thread.ofPlatform()
                .daemon()
                .name("cluster-init")
                .start(() -> {
                    try {
                        out.onNext(init(request, caller));
                        out.onCompleted();
                    } catch (StatusRuntimeException e) {
                        out.onError(e);
                    } catch (RuntimeException e) {
                        LOG.warn("cannot create the cluster", e);
                        out.onError(
                                failure(
                                        Status.UNAVAILABLE,
                                        "cannot create the cluster: " + e.getMessage()));
                    } finally {
                        calls.release();
                    }
                });
    }

    private InitClusterResponse init(InitClusterRequest request, CallerIdentity caller) {
        validate(request);
        NodeSurvey survey = NodeSurvey.startingAt(info(), credentials);
        GetNodeInfoResponse initialized = survey.initializedNode();
        if (initialized != null) {
            return acceptOnlyRetry(request, initialized);
        }
        GetNodeInfoResponse creator = survey.creator();
        if (creator.getNodeId() != nodeId) {
            return forward(request, caller, creator);
        }
        int nodes = survey.nodes().size();
        if (nodes < request.getReplicas()) {
            throw failure(
                    Status.FAILED_PRECONDITION,
                    "%d replicas need as many nodes, but the --join list of %s leads only to %s; list all initial nodes in --join, or lower --replicas"
                            .formatted(
                                    request.getReplicas(),
                                    address.advertised(),
                                    survey.addresses()));
        }
        String problem = verifier.findProblem(address, join); // The survey has reached the others.
        if (problem != null) {
            throw failure(Status.FAILED_PRECONDITION, problem);
        }
        for (GetNodeInfoResponse node : survey.nodes()) {
            String tooOld = ClusterVersion.findProblem(node.getVersion(), ClusterVersion.LATEST);
            if (tooOld != null) {
                throw failure(
                        Status.FAILED_PRECONDITION, "node " + node.getAddress() + " " + tooOld);
            }
        }
        return create(request, nodes);
    }

    private static void validate(InitClusterRequest request) {
        if (request.getClusterId() <= 0) {
            throw failure(
                    Status.INVALID_ARGUMENT,
                    "cluster_id is %s; it must be a random number between 1 and 2^63 - 1"
                            .formatted(Long.toUnsignedString(request.getClusterId())));
        }
        if (!PD_MEMBER_COUNTS.contains(request.getPdMembers())) {
            throw failure(
                    Status.INVALID_ARGUMENT,
                    "the number of PD members is %s; it must be 1, 3 or 5"
                            .formatted(Integer.toUnsignedString(request.getPdMembers())));
        }
        try {
            new BootstrapSpec(request.getReplicas(), request.getSplitKeysList());
        } catch (PlacementDriverException e) {
            throw failure(Status.INVALID_ARGUMENT, String.valueOf(e.getMessage()));
        }
    }

    private static InitClusterResponse acceptOnlyRetry(
            InitClusterRequest request, GetNodeInfoResponse initialized) {
        if (initialized.getClusterId() == request.getClusterId()) {
            return InitClusterResponse.getDefaultInstance();
        }
        throw failure(
                Status.ALREADY_EXISTS,
                "the cluster is already initialized: node %s belongs to cluster %s; if its PD data is lost, run 'flaredb recover pd'"
                        .formatted(
                                initialized.getAddress(),
                                Long.toUnsignedString(initialized.getClusterId())));
    }

    private InitClusterResponse forward(
            InitClusterRequest request, CallerIdentity caller, GetNodeInfoResponse creator) {
        if (request.getForwarded()) {
            throw failure(Status.ABORTED, "the nodes' addresses changed during the request");
        }
        OneShotCall<InitClusterResponse> call =
                OneShotCall.start(
                        HostAndPort.parseReachable(creator.getAddress()),
                        credentials,
                        ClusterInitGrpc.getInitClusterMethod(),
                        request.toBuilder().setForwarded(true).build(),
                        FORWARD_TIMEOUT,
                        OnBehalfOf.caller(caller));
        InitClusterResponse response = call.await();
        if (response == null) {
            throw call.status().asRuntimeException();
        }
        return response;
    }

    private synchronized InitClusterResponse create(InitClusterRequest request, int nodes) {
        if (closed) {
            throw failure(Status.ABORTED, "node " + address.advertised() + " is shutting down");
        }
        GetNodeInfoResponse self = info();
        if (self.getClusterId() != 0) { // A concurrent call was faster.
            return acceptOnlyRetry(request, self);
        }
        ClusterConfig config =
                ClusterConfig.newBuilder()
                        .setReplicas(request.getReplicas())
                        .setPdMembers(request.getPdMembers())
                        .setPendingBootstrap(
                                PendingBootstrap.newBuilder()
                                        .addAllSplitKeys(request.getSplitKeysList()))
                        .build();
        pd.createCluster(
                request.getClusterId(),
                FIRST_MEMBER_ID,
                List.of(
                        MetadataCodec.config(config),
                        MetadataCodec.clusterVersion(ClusterVersion.LATEST)));
        LOG.info("created cluster {}", request.getClusterId());
        return InitClusterResponse.newBuilder().setNodes(nodes).build();
    }

    /**
     * Waits for a cluster creation in progress and rejects later ones. Call it before closing PD.
     */
    @Override
    public synchronized void close() {
        closed = true;
    }

    private static StatusRuntimeException failure(Status status, String description) {
        return status.withDescription(description).asRuntimeException();
    }
}

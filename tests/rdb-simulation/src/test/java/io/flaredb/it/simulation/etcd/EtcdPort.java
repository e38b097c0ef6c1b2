package io.flaredb.it.simulation.etcd;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.AuthChangeResponse;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.PolicyChange;
import io.flaredb.etcd.proto.Retention;
import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.etcd.service.AutoCompactor;
import io.flaredb.etcd.service.CallBinder;
import io.flaredb.etcd.service.EtcdKvService;
import io.flaredb.etcd.service.EtcdLeaderMover;
import io.flaredb.etcd.service.EtcdLeaseService;
import io.flaredb.etcd.service.EtcdMaintenanceService;
import io.flaredb.etcd.service.EtcdSnapshotSender;
import io.flaredb.etcd.service.KeySpaceClient;
import io.flaredb.etcd.service.StreamTerminator;
import io.flaredb.etcd.watch.EtcdWatchDispatcher;
import io.flaredb.etcd.watch.EtcdWatchLimits;
import io.flaredb.etcd.watch.EtcdWatchService;
import io.flaredb.it.simulation.cluster.SimulatedClient;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.cluster.SimulatedStore;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.StoreNode;
import io.flaredb.server.proxy.KvProxy;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.request.RequestContext;
import io.grpc.MethodDescriptor;
import io.grpc.ServerMethodDefinition;
import io.grpc.protobuf.ProtoUtils;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The etcd services of one incarnation of a store, as {@link EtcdServer} assembles them. */
final class EtcdPort {
    static final Namespace NAMESPACE = EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME);

    /**
     * Replaces the Auth service, whose keys and salts are random. It ignores that a change has been
     * made before.
     */
    static final MethodDescriptor<PolicyChange, AuthChangeResponse> CHANGE_POLICY =
            MethodDescriptor.newBuilder(
                            ProtoUtils.marshaller(PolicyChange.getDefaultInstance()),
                            ProtoUtils.marshaller(AuthChangeResponse.getDefaultInstance()))
                    .setType(MethodDescriptor.MethodType.UNARY)
                    .setFullMethodName("simulation/ChangePolicy")
                    .build();

    private static final List<EtcdError> ALREADY_CHANGED =
            List.of(EtcdError.USER_EXISTS, EtcdError.ROLE_EXISTS, EtcdError.PERMISSION_NOT_GRANTED);

    final SimulatedProcess process;
    final ScheduledExecutorService loop;
    private final StoreNode node;
    private final Map<String, ServerMethodDefinition<?, ?>> methods = new HashMap<>();
    private long lastOutageNanos = Long.MIN_VALUE;

    /**
     * Starts the services of a store that is up.
     *
     * @param retention null turns automatic compaction off
     */
    EtcdPort(SimulatedCluster cluster, SimulatedStore store, @Nullable Retention retention) {
        process = store.process();
        node = store.node();
        loop = process.newSerialExecutor("etcd-port");
        node.handler()
                .forwardWith(
                        new KvProxy(
                                new SimulatedClient(cluster, process),
                                () -> node.identity().clusterId(),
                                4 << 20));
        var keySpace = new KeySpaceClient(node, NAMESPACE, EtcdRequestLimits.DEFAULT, false);
        var binder =
                new CallBinder(
                        () -> loop,
                        new MemoryBudget(HeapBudget.UNSENT_RESPONSES, 64 << 20),
                        keySpace.limits());
        var terminator = new StreamTerminator(keySpace, Integer.MAX_VALUE);
        process.execute(terminator::start);
        // Long outages are rare, and a watch must survive any change between leader and replica.
        double falseOutageShare =
                cluster.world.chance(0.25) ? cluster.world.random().nextDouble() : 0;
        var watches =
                new EtcdWatchDispatcher(
                        keySpace,
                        node.watches().resources(),
                        watchLimits(cluster.world),
                        () ->
                                noteOutage(
                                        terminator.hasLostQuorum()
                                                || cluster.world.chance(falseOutageShare)));
        var snapshots =
                new EtcdSnapshotSender(keySpace, node.engine(), AccessControl.DISABLED.audit());
        var mover = new EtcdLeaderMover(node, keySpace, AccessControl.DISABLED.audit());
        Stream.of(
                        new EtcdKvService(
                                keySpace, binder, new MemoryBudget(HeapBudget.ETCD_PAGES, 1 << 10)),
                        new EtcdLeaseService(keySpace, binder),
                        new EtcdWatchService(
                                watches, new MemoryBudget(HeapBudget.ETCD_WATCH_REQUESTS)),
                        new EtcdMaintenanceService(keySpace, binder, snapshots, mover))
                .flatMap(service -> service.bindService().getMethods().stream())
                .forEach(method ->
                        methods.put(method.getMethodDescriptor().getFullMethodName(), method));
        methods.put(
                CHANGE_POLICY.getFullMethodName(),
                ServerMethodDefinition.create(
                        CHANGE_POLICY,
                        binder.unary(
                                (change, context) -> changePolicy(keySpace, change, context))));
        if (retention != null) {
            process.execute(() -> new AutoCompactor(keySpace, retention));
        }
        process.after(cluster.world.between(MILLISECOND, 20 * SECOND), this::isolate);
    }

    private static CompletableFuture<AuthChangeResponse> changePolicy(
            KeySpaceClient keySpace, PolicyChange change, RequestContext context) {
        return keySpace.execute(
                        KeySpaceRequest.newBuilder().setPolicyChange(change).build(), context)
                .handle((_, error) -> {
                    if (error != null
                            && ALREADY_CHANGED.stream().noneMatch(each -> each.isCauseOf(error))) {
                        throw new CompletionException(Futures.unwrap(error));
                    }
                    return AuthChangeResponse.getDefaultInstance();
                });
    }

    private static EtcdWatchLimits watchLimits(World world) {
        return new EtcdWatchLimits(
                (int) world.limit(1, 2_000, EtcdWatchLimits.DEFAULT.pageBytes()),
                world.limit(1, 10_000, 1 << 20),
                // All stores of the JVM share this memory, so a limit in between would depend on
                // earlier seeds.
                world.pick(List.of(1L, 1L << 40)),
                Duration.ofNanos(world.between(100 * MILLISECOND, 5 * SECOND)));
    }

    private boolean noteOutage(boolean hasLostQuorum) {
        if (hasLostQuorum) {
            process.world().reached("etcd watch reads a replica");
            lastOutageNanos = process.world().nowNanos();
        }
        return hasLostQuorum;
    }

    /** Returns whether the watches have been served without a quorum since a time of the world. */
    boolean hadOutageSince(long nanos) {
        return lastOutageNanos >= nanos;
    }

    private void isolate() {
        node.isolate(NAMESPACE, Deadline.after(Duration.ofSeconds(10)))
                .exceptionally(_ -> {
                    process.after(SECOND / 2, this::isolate);
                    return null;
                });
    }

    @SuppressWarnings("unchecked") // the name determines the types
    <Q, R> ServerMethodDefinition<Q, R> find(MethodDescriptor<Q, R> method) {
        return (ServerMethodDefinition<Q, R>)
                Objects.requireNonNull(methods.get(method.getFullMethodName()));
    }

    /** Returns whether this store has a replica of the key space that knows no leader. */
    boolean isLeaderless() {
        return replicas().anyMatch(each -> each.state().leader() == null);
    }

    /** Returns the revision that this store's replica has applied, or 0 if it has no replica. */
    long appliedRevision() {
        return replicas().findAny().isEmpty()
                ? 0
                : new MvccReader(node.engine().extensions(), new KeySpaceLayout(NAMESPACE))
                        .state(0)
                        .getRevision();
    }

    private Stream<RegionPeer> replicas() {
        return node.regions().stream().filter(each -> each.range().contains(NAMESPACE.prefix()));
    }
}

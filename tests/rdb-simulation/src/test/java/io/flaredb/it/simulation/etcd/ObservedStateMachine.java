package io.flaredb.it.simulation.etcd;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.apply.ApplyLimits;
import io.flaredb.etcd.apply.EtcdStateMachine;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.cluster.SimulatedStore;
import io.flaredb.it.simulation.raft.SimulatedGroup;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.extension.StateMachineExtension;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.meta.RegionVariable;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * The real state machine with the limits of a seed. It passes each command of the log to the model
 * once.
 */
final class ObservedStateMachine implements StateMachineExtension {
    /**
     * The bounds identify the region, because the key space moves to a new log when it is split
     * off.
     */
    private record Position(RegionBounds bounds, long index, int ordinal) {}

    private final SimulatedCluster cluster;
    private final World world;
    private final EtcdModel model;
    private final EtcdStateMachine real;
    private final Runnable onPending;
    private final long maxStepNanos;

    /** The number of the model's states after each command. */
    private final Map<Position, Integer> statesAfter = new HashMap<>();

    private final Map<SimulatedStore, Integer> statesByStore = new HashMap<>();
    private long pendingSinceMillis;

    /**
     * @param onPending is called when a write starts to be pending
     */
    ObservedStateMachine(SimulatedCluster cluster, EtcdModel model, int keys, Runnable onPending) {
        this.cluster = cluster;
        this.world = cluster.world;
        this.onPending = onPending;
        this.maxStepNanos = world.between(5 * MILLISECOND, 2 * SECOND);
        this.model = model;
        ApplyLimits normal = ApplyLimits.DEFAULT;
        // The deletion of one key costs about 1,000 bytes.
        boolean hasSmallWrites = world.chance(0.7);
        int minSweepChanges = 1 + keys / 10; // a sweep makes about 10 steps per second
        ApplyLimits limits =
                new ApplyLimits(
                        world.chance(0.8) ? world.between(300, 3_000) : normal.changedBytes(),
                        normal.readBytes(),
                        hasSmallWrites ? (int) world.between(300, 6_000) : normal.commandBytes(),
                        hasSmallWrites ? (int) world.between(10, 3_000) : normal.sharedBytes(),
                        (int) world.limit(100, 20_000, normal.responseReadBytes()),
                        (int)
                                world.limit(
                                        minSweepChanges,
                                        20L * minSweepChanges,
                                        normal.sweepChanges()),
                        world.chance(0.9) ? (int) world.between(100, 4_000) : normal.stepBytes(),
                        normal.leases());
        world.trace("model", limits.toString());
        this.real = new EtcdStateMachine(limits);
        model.setVisibleStates(this::countVisibleStates);
    }

    /**
     * An only voter reads what it has applied, although a joining or leaving replica may be ahead.
     * No write has been acknowledged beyond that.
     */
    private int countVisibleStates() {
        return cluster.leaders().stream()
                .filter(leader -> leader.range().contains(EtcdPort.NAMESPACE.prefix()))
                .filter(ObservedStateMachine::mayReadLocally)
                .map(leader -> statesByStore.getOrDefault(cluster.storeOf(leader), 1))
                .findFirst()
                .orElse(model.stateCount());
    }

    /** Returns whether a leader reads without a quorum, or is about to. */
    private static boolean mayReadLocally(RegionPeer leader) {
        return SimulatedCluster.groupOf(leader)
                .filter(SimulatedGroup::isElected)
                .filter(group ->
                        group.canReadLocally() || group.voterSets().contains(List.of(group.self())))
                .isPresent();
    }

    private Stream<SimulatedStore> runningStore() {
        return cluster.stores.stream().filter(store -> store.isUp() && store.process().isRunning());
    }

    @Override
    public String type() {
        return real.type();
    }

    @Override
    public Bytes restoredValue(Namespace namespace, Bytes key, Bytes value) {
        return real.restoredValue(namespace, key, value);
    }

    @Override
    public BatchExecutor newExecutor(StorageBatch batch) {
        BatchExecutor executor = real.newExecutor(batch);
        return new BatchExecutor() {
            private final Map<Long, Integer> commandsByIndex = new HashMap<>();

            @Override
            public CommandResult.Opaque execute(long index, Command.Extension command) {
                CommandResult.Opaque result = executor.execute(index, command);
                int ordinal = commandsByIndex.merge(index, 1, Integer::sum);
                var position = new Position(batch.applyState().bounds(), index, ordinal);
                if (!statesAfter.containsKey(position)) {
                    onFirstExecution(batch, command, result);
                }
                int states = statesAfter.computeIfAbsent(position, _ -> model.stateCount());
                runningStore().forEach(store -> statesByStore.merge(store, states, Math::max));
                return result;
            }

            @Override
            public void close() {
                executor.close();
            }
        };
    }

    private void onFirstExecution(
            StorageBatch batch, Command.Extension command, CommandResult.Opaque result) {
        var response =
                Payloads.parse(
                        KeySpaceResponse.parser(),
                        ByteString.copyFrom(result.retained().unsafeArray()));
        if (response.getIsAuthorizationOutdated()) {
            world.reached("etcd write has an outdated authorization");
            return; // the node authorizes the write again
        }
        if (response.getIsExpensive()) {
            return; // the node sends the write again
        }
        if (response.hasError()
                && EtcdError.PERMISSION_DENIED.isCauseOf(new EtcdException(response.getError()))) {
            world.reached("etcd lease has a forbidden key");
            return; // the client checks the denial
        }
        var request =
                Payloads.parse(
                        KeySpaceRequest.parser(),
                        ByteString.copyFrom(command.payload().unsafeArray()));
        var reader = new MvccReader(batch.extensions(), new KeySpaceLayout(command.namespace()));
        KeySpaceState stored = reader.state(batch.versionBase());
        model.execute(
                request,
                batch.variable(RegionVariable.REGION_TIME),
                stored,
                id -> reader.liveLease(id) != null);
        if (MvccReader.hasPendingWrite(stored)) {

            onPending(request, stored);
        }
    }

    private void onPending(KeySpaceRequest request, KeySpaceState stored) {
        boolean isNew = stored.getWriteStartMs() != pendingSinceMillis;
        pendingSinceMillis = stored.getWriteStartMs();
        if (isNew) {
            world.trace("model", "revision " + stored.getWriteRevision() + " is pending");
            world.reached(
                    stored.getWriteLease() == 0
                            ? "etcd write is pending"
                            : "etcd lease deletion is pending");
            onPending.run();
        } else if (stored.getRevision() > stored.getWriteRevision()) {
            world.reached("etcd write overtakes a pending one");
        }
        if (isNew || request.hasDueWork()) {
            runningStore().forEach(store -> delayNextStep(store.process()));
        }
    }

    /** A step of the real size takes long. An episode of faults may start at it. */
    private void delayNextStep(SimulatedProcess leader) {
        leader.stall("expiry", world.between(MILLISECOND, maxStepNanos));
        leader.steps("large write").execute(() -> {});
    }
}

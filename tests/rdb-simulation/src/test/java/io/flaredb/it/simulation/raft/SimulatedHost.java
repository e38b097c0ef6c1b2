package io.flaredb.it.simulation.raft;

import io.flaredb.it.simulation.world.SimulatedNetwork;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.raft.ClosedException;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StateMachine;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.raft.group.RaftHost;
import io.flaredb.raft.transport.LeaseVoteGuard;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ApplyState;
import io.grpc.BindableService;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Function;

/** Runs the simulated Raft groups of one store. */
public final class SimulatedHost implements RaftHost {
    /** Receives the result of every entry that any replica applies. */
    public interface ApplyListener {
        void onApplied(RegionId region, long index, Object result, ApplyState after);
    }

    /**
     * The state that all hosts share.
     *
     * @param hosts the latest host of each store ID
     * @param committed the last committed index that each peer has stored
     * @param leaselessTerms the last term of each region in which a fault has forced an election
     */
    public record Shared(
            SimulatedNetwork network,
            Map<Long, SimulatedHost> hosts,
            Map<RaftPeer, Long> committed,
            Map<RegionId, Long> leaselessTerms,
            RaftSettings settings,
            ApplyListener listener) {
        public Shared(SimulatedNetwork network, RaftSettings settings, ApplyListener listener) {
            this(network, new HashMap<>(), new HashMap<>(), new HashMap<>(), settings, listener);
        }
    }

    final Shared shared;
    final SimulatedProcess process;
    final StorageEngine engine;
    final LeaseVoteGuard voteGuard;
    final Map<RegionId, SimulatedGroup<?>> groups = new LinkedHashMap<>();
    long electionNanos = SimulatedGroup.ELECTION_NANOS;
    private final long storeId;

    public SimulatedHost(
            Shared shared, SimulatedProcess process, StorageEngine engine, long storeId) {
        this.shared = shared;
        this.process = process;
        this.engine = engine;
        this.storeId = storeId;
        this.voteGuard =
                new LeaseVoteGuard(
                        Duration.ofNanos(SimulatedGroup.ELECTION_NANOS), process::nanoTime);
        shared.hosts().put(storeId, this);
    }

    @Override
    public <R> RaftGroup<R> start(
            RegionId region, long peerId, RaftConfiguration initial, StateMachine<R> machine) {
        var group =
                new SimulatedGroup<>(this, region, new RaftPeer(storeId, peerId), initial, machine);
        if (groups.put(region, group) != null) {
            throw new IllegalStateException("region " + region + " is already running");
        }
        if (engine.installStates().isInstalling(region)) {
            group.snapshots.recover();
        } else {
            group.start();
        }
        return group;
    }

    /** Changes the timeout after which the replicas campaign, step down or give up on a peer. */
    public void setElectionTimeout(long nanos) {
        electionNanos = nanos;
    }

    void send(RegionId region, RaftPeer to, Consumer<SimulatedGroup<?>> message) {
        SimulatedHost target = shared.hosts().get(to.storeId());
        if (target != null) {
            shared.network()
                    .send(process, target.process, () -> target.deliver(region, to, message));
        }
    }

    private void deliver(RegionId region, RaftPeer to, Consumer<SimulatedGroup<?>> message) {
        SimulatedGroup<?> group = groups.get(region);
        if (group != null && group.self().equals(to) && group.isConnected()) {
            message.accept(group);
        }
    }

    <T> CompletableFuture<T> call(
            RegionId region,
            RaftPeer to,
            Function<SimulatedGroup<?>, CompletableFuture<T>> handler) {
        SimulatedHost target = shared.hosts().getOrDefault(to.storeId(), this);
        return shared.network()
                .call(
                        "raft",
                        process,
                        target.process,
                        2 * World.SECOND,
                        () -> {
                            SimulatedGroup<?> group = target.groups.get(region);
                            if (group == null || !group.self().equals(to) || !group.isRunning()) {
                                throw new ClosedException("the replica is not running");
                            }
                            return handler.apply(group);
                        });
    }

    @Override
    public Executor proposalExecutor() {
        return process.newSerialExecutor("proposals");
    }

    @Override
    public CompletableFuture<Boolean> compactLogs() {
        boolean isHeld = groups.values().stream().anyMatch(SimulatedGroup::isLogHeld);
        return CompletableFuture.allOf(
                        groups.values().stream()
                                .filter(group -> !group.isLogHeld())
                                .map(SimulatedGroup::snapshot)
                                .toArray(CompletableFuture<?>[]::new))
                .handle((_, _) -> !isHeld);
    }

    @Override
    public BindableService service() {
        throw new UnsupportedOperationException();
    }

    @Override
    public void close() {
        List.copyOf(groups.values()).forEach(SimulatedGroup::close);
    }
}

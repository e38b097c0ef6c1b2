package io.flaredb.it.simulation.fault;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.world.World;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.schedule.SchedulerKind;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.SetRegionSettingRequest;
import io.flaredb.server.StoreNode;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionPeer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** Issues administrative commands, which race with each other and with the schedulers. */
final class SimulatedOperator {
    enum Command {
        SPLIT,
        MERGE,
        ADD_PEER,
        REMOVE_PEER,
        TRANSFER_LEADER,
        TOGGLE_DECOMMISSION,
        TOGGLE_PROTECTION
    }

    /** A seed enables commands in these groups, because one alone would soon have no target. */
    static final List<List<Command>> GROUPS =
            List.of(
                    List.of(Command.SPLIT, Command.MERGE),
                    List.of(Command.ADD_PEER, Command.REMOVE_PEER),
                    List.of(Command.TRANSFER_LEADER),
                    List.of(Command.TOGGLE_DECOMMISSION),
                    List.of(Command.TOGGLE_PROTECTION, Command.SPLIT, Command.MERGE));

    private static final CompletableFuture<?> DONE = CompletableFuture.completedFuture(null);

    private final SimulatedCluster cluster;
    private final World world;
    private final List<Bytes> splitKeys;
    private final List<SchedulerKind> paused;
    private final int maxRegions;
    private final int minPeers;
    private final int maxPeers;

    SimulatedOperator(SimulatedCluster cluster, List<String> prefixes) {
        this.cluster = cluster;
        this.world = cluster.world;
        this.splitKeys =
                world.pickSome(prefixes).stream()
                        .flatMap(prefix -> Stream.of(prefix, prefix + "/m"))
                        .map(Bytes::utf8)
                        .toList();
        this.paused =
                world.chance(0.5)
                        ? List.of(SchedulerKind.values())
                        : Stream.of(SchedulerKind.values())
                                .filter(unused -> world.chance(0.2))
                                .toList();
        this.maxRegions = (int) world.between(2, 7);
        this.minPeers = world.random().nextInt(1, 4);
        this.maxPeers = world.random().nextInt(3, 6);
    }

    /** Pauses some schedulers, so that they do not undo the commands. */
    void start() {
        paused.forEach(each -> onPd("pause " + each.label(), pd -> setPaused(pd, each, true)));
    }

    /**
     * Undoes the commands that keep the cluster from recovering. Must be repeated after a fault.
     */
    void restoreSettings() {
        onPd(
                "resume the schedulers, and reactivate the stores",
                pd -> {
                    paused.forEach(each -> setPaused(pd, each, false));
                    cluster.stores.forEach(store -> pd.scheduling().cancelDecommission(store.id()));
                });
    }

    private static void setPaused(PlacementDriver pd, SchedulerKind scheduler, boolean paused) {
        pd.scheduling().setPaused(scheduler.label(), paused);
    }

    /** Issues a command if it has a target. The result completes when the command ends. */
    CompletableFuture<?> issue(Command command, Focus focus) {
        long store = focus.pickStore().id();
        return switch (command) {
            case SPLIT -> onLeader(focus, each -> !keysIn(each).isEmpty(), this::split);
            case MERGE ->
                    onLeader(focus, each -> !each.range().endExclusive().isEmpty(), this::merge);
            case ADD_PEER -> addPeer(focus);
            case REMOVE_PEER -> removePeer(focus);
            case TRANSFER_LEADER ->
                    onLeader(
                            focus,
                            each -> hasPeerOn(each, store),
                            leader -> transferLeader(leader, store));
            case TOGGLE_DECOMMISSION -> toggleDecommission(store);
            case TOGGLE_PROTECTION -> toggleProtection();
        };
    }

    private CompletableFuture<?> onLeader(
            Focus focus,
            Predicate<RegionPeer> qualifies,
            Function<RegionPeer, CompletableFuture<?>> command) {
        return focus.pickReplica(cluster.leaders().stream().filter(qualifies).toList())
                .<CompletableFuture<?>>map(command)
                .orElse(DONE);
    }

    private StoreNode nodeOf(RegionPeer leader) {
        return cluster.storeOf(leader).node();
    }

    private static boolean hasPeerOn(RegionPeer leader, long store) {
        return RegionDescriptors.peerOn(leader.descriptor(), store) != null;
    }

    private List<Bytes> keysIn(RegionPeer leader) {
        return splitKeys.stream()
                .filter(leader.range()::contains)
                .filter(key -> !key.equals(leader.range().startInclusive()))
                .toList();
    }

    private CompletableFuture<?> split(RegionPeer leader) {
        if (cluster.leaders().size() >= maxRegions) {
            return DONE;
        }
        Bytes key = world.pick(keysIn(leader));
        trace("split region " + leader.id() + " at " + key);
        return nodeOf(leader).rangeChanges().split(leader, key, world.chance(0.8));
    }

    private CompletableFuture<?> merge(RegionPeer leader) {
        for (RegionPeer source : nodeOf(leader).regions()) {
            if (source.range().startInclusive().equals(leader.range().endExclusive())) {
                trace("merge region " + source.id() + " into region " + leader.id());
                return nodeOf(leader).rangeChanges().merge(leader, source.id().value());
            }
        }
        return DONE;
    }

    private CompletableFuture<?> addPeer(Focus focus) {
        long store = (world.chance(0.5) ? focus.pickStore() : world.pick(cluster.stores)).id();
        return onLeader(
                focus,
                each -> !hasPeerOn(each, store) && each.descriptor().getPeersCount() < maxPeers,
                leader -> {
                    trace("add store " + store + " to region " + leader.id());
                    return nodeOf(leader).confChanges().addPeer(leader, store);
                });
    }

    private CompletableFuture<?> removePeer(Focus focus) {
        long store = (world.chance(0.5) ? focus.pickStore() : world.pick(cluster.stores)).id();
        return onLeader(
                focus,
                each -> hasPeerOn(each, store) && each.descriptor().getPeersCount() > minPeers,
                leader -> {
                    trace("remove store " + store + " from region " + leader.id());
                    return nodeOf(leader)
                            .confChanges()
                            .removePeer(leader, store, /* force= */ true);
                });
    }

    /** Transfers the leadership to a store, or away from it if it has it. */
    private CompletableFuture<?> transferLeader(RegionPeer leader, long store) {
        long target =
                leader.self().getStoreId() != store
                        ? store
                        : world.pick(leader.descriptor().getPeersList()).getStoreId();
        trace("transfer region " + leader.id() + " to store " + target);
        return nodeOf(leader).confChanges().transferLeader(leader, target);
    }

    private CompletableFuture<?> toggleDecommission(long id) {
        StoreRecord store = cluster.pd.state().stores().get(id);
        return store != null && store.isActive()
                ? onPd("decommission store " + id, pd -> pd.scheduling().decommission(id))
                : onPd("reactivate store " + id, pd -> pd.scheduling().cancelDecommission(id));
    }

    private CompletableFuture<?> toggleProtection() {
        ByteString prefix = ByteString.copyFrom(world.pick(splitKeys).unsafeArray(), 0, 1);
        var request = SetRegionSettingRequest.newBuilder();
        checkProtectedPrefixes();
        return protectedPrefixes().contains(prefix)
                ? onPd(
                        "unprotect prefix " + prefix.toStringUtf8(),
                        pd -> pd.setRegionSetting(request.setUnprotectPrefix(prefix).build()))
                : onPd(
                        "protect prefix " + prefix.toStringUtf8(),
                        pd -> pd.setRegionSetting(request.setProtectPrefix(prefix).build()));
    }

    private List<ByteString> protectedPrefixes() {
        return cluster.pd.state().config().getRegionSettings().getProtectedPrefixesList();
    }

    /** A replica that is older than the placement driver's route may still have an old boundary. */
    void checkProtectedPrefixes() {
        for (RegionPeer replica : cluster.replicas()) {
            ByteString start = replica.descriptor().getStartKey();
            RegionRoute route = cluster.pd.state().regionOf(replica.range().startInclusive());
            if (cluster.pd.process().isAlive()
                    && start.size() > 1
                    && protectedPrefixes().contains(start.substring(0, 1))
                    && route != null
                    && replica.epochVersion() >= route.getRegion().getEpoch().getVersion()) {
                world.fail("region " + replica.id() + " starts inside a protected prefix");
            }
        }
    }

    private CompletableFuture<?> onPd(String description, Consumer<PlacementDriver> command) {
        trace(description);
        try {
            command.accept(cluster.pd.driver());
        } catch (PlacementDriverException e) {
            trace("rejected: " + e.getMessage());
        }
        return DONE;
    }

    private void trace(String text) {
        world.trace("operator", text);
    }
}

package io.flaredb.it.simulation.fault;

import static io.flaredb.it.simulation.world.World.MILLISECOND;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.cluster.SimulatedStore;
import io.flaredb.it.simulation.world.World;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.schedule.SchedulerKind;
import io.flaredb.server.StoreNode;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Issues administrative commands, which race with each other and with the schedulers. */
final class SimulatedOperator {
    private static final int MAX_FAILURES = 24;
    private static final long RETRY_NANOS = 300 * MILLISECOND;
    private static final CompletableFuture<?> DONE = CompletableFuture.completedFuture(null);

    private final SimulatedCluster cluster;
    private final World world;
    private final PrefixProtection protection;
    private final List<Bytes> splitKeys;
    private final List<SchedulerKind> paused;
    private final int maxRegions;
    private final int minPeers;
    private final int maxPeers;
    private @Nullable Layout goal;

    SimulatedOperator(SimulatedCluster cluster, List<String> prefixes) {
        this.cluster = cluster;
        this.world = cluster.world;
        this.protection = new PrefixProtection(cluster);
        this.splitKeys =
                world.pickAbout(0.3, prefixes).stream()
                        .flatMap(prefix -> Stream.of(prefix, prefix + "/m"))
                        .map(Bytes::utf8)
                        .toList();
        this.paused =
                world.chance(0.7)
                        ? List.of(SchedulerKind.values())
                        : Stream.of(SchedulerKind.values()).filter(_ -> world.chance(0.2)).toList();
        this.maxRegions = (int) world.between(4, 8);
        this.minPeers = world.random().nextInt(1, 4);
        this.maxPeers = world.random().nextInt(4, 7);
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
            case SPLIT -> onLeader(focus, _ -> true, this::splitOrMerge);
            case MERGE ->
                    onLeader(focus, each -> rightNeighborOf(each) != null, this::mergeAnywhere);
            case ADD_PEER -> addPeer(focus);
            case REMOVE_PEER -> removePeer(focus);
            case RELOCATE -> onLeader(focus, _ -> true, leader -> relocate(leader, focus));
            case TRANSFER_LEADER ->
                    onLeader(
                            focus,
                            each -> hasPeerOn(each, store),
                            leader -> transferLeader(leader, store));
            case TOGGLE_DECOMMISSION -> toggleDecommission(store);
        };
    }

    private CompletableFuture<?> onLeader(
            Focus focus,
            Predicate<RegionPeer> qualifies,
            Function<RegionPeer, CompletableFuture<?>> command) {
        return focus.pickReplica(
                        (world.chance(0.1) ? cluster.leaders() : cluster.latestLeaders())
                                .stream().filter(qualifies).toList())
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
        return splitKeys.stream().filter(key -> isInside(key, leader)).toList();
    }

    private static boolean isInside(Bytes key, RegionPeer leader) {
        return leader.range().contains(key) && !key.equals(leader.range().startInclusive());
    }

    /** Merges instead if there are enough regions, so that the next split has a target. */
    private CompletableFuture<?> splitOrMerge(RegionPeer leader) {
        List<Bytes> keys = keysIn(leader);
        if (rightNeighborOf(leader) != null
                && (keys.isEmpty() || cluster.latestLeaders().size() >= maxRegions)) {
            return mergeAnywhere(leader);
        }
        return keys.isEmpty() ? DONE : split(leader, world.pick(keys));
    }

    private CompletableFuture<?> split(RegionPeer leader, Bytes key) {
        protection.raceWithSplitAt(key);
        trace("split region " + leader.id() + " at " + key);
        return nodeOf(leader).rangeChanges().split(leader, key, world.chance(0.8));
    }

    /** Returns the leader of a region's right neighbor, unless one of them is a namespace. */
    private @Nullable RegionPeer rightNeighborOf(RegionPeer leader) {
        Bytes end = leader.range().endExclusive();
        if (end.isEmpty()
                || Namespace.containing(end) != null
                || Namespace.containing(leader.range().startInclusive()) != null) {
            return null;
        }
        return cluster.latestLeaders().stream()
                .filter(each -> each.range().startInclusive().equals(end))
                .findFirst()
                .orElse(null);
    }

    /** Merges a region with its neighbor, which first moves to the same stores if necessary. */
    private CompletableFuture<?> mergeAnywhere(RegionPeer leader) {
        if (mergeSourceOf(leader) != null) {
            return merge(leader);
        }
        Bytes end = Objects.requireNonNull(rightNeighborOf(leader)).range().endExclusive();
        KeyRange both = new KeyRange(leader.range().startInclusive(), end);
        return restore(new Layout(both, Layout.storesOf(leader), leader.self().getStoreId()));
    }

    private @Nullable RegionPeer mergeSourceOf(RegionPeer leader) {
        Bytes end = leader.range().endExclusive();
        return nodeOf(leader).regions().stream()
                .filter(each -> !end.isEmpty() && each.range().startInclusive().equals(end))
                .filter(each -> Layout.storesOf(each).equals(Layout.storesOf(leader)))
                .findFirst()
                .orElse(null);
    }

    private CompletableFuture<?> merge(RegionPeer leader) {
        RegionId source = Objects.requireNonNull(mergeSourceOf(leader)).id();
        trace("merge region " + source + " into region " + leader.id());
        return nodeOf(leader).rangeChanges().merge(leader, source.value());
    }

    /** Replaces one, some or all peers, and sometimes changes their number. */
    private CompletableFuture<?> relocate(RegionPeer leader, Focus focus) {
        List<Long> current = Layout.storesOf(leader);
        List<Long> stores = new ArrayList<>(current);
        Collections.shuffle(stores, world.random());
        // The stores of the focus then miss either their own removal or that of the others.
        List<Long> faulty = focus.stores().stream().map(SimulatedStore::id).toList();
        boolean removesFaulty = world.chance(0.4);
        stores.sort(Comparator.comparing(store -> faulty.contains(store) == removesFaulty));
        int size =
                world.chance(0.8)
                        ? cluster.pd.state().config().getReplicas()
                        : world.random().nextInt(1, 6);
        int kept =
                world.pick(
                        List.of(0, 0, current.size() / 2, current.size() - 1, current.size() - 1));
        stores.subList(Math.min(kept, size), stores.size()).clear();

        // The stores of the focus may not respond, and earlier members would undo a relocation.
        List<SimulatedStore> avoided =
                world.pick(List.of(focus.members(), focus.members(), focus.stores(), List.of()));
        List<SimulatedStore> candidates = new ArrayList<>(cluster.stores);
        Collections.shuffle(candidates, world.random());
        candidates.stream()
                .filter(store -> !current.contains(store.id()) && !avoided.contains(store))
                .limit(size - stores.size())
                .forEach(store -> stores.add(store.id()));
        if (stores.isEmpty()) {
            stores.add(leader.self().getStoreId());
        }
        KeyRange range =
                focus.range().contains(leader.range().startInclusive())
                        ? focus.range()
                        : leader.range();
        return pursue(new Layout(range, stores, stores.getFirst()), /* asOneRegion= */ false);
    }

    /** Issues commands until the range of a layout is one region with that layout again. */
    CompletableFuture<?> restore(Layout layout) {
        return pursue(layout, /* asOneRegion= */ true);
    }

    /** Issues no more commands for a relocation or a restore. */
    void abandonLayout() {
        goal = null;
    }

    private CompletableFuture<?> pursue(Layout layout, boolean asOneRegion) {
        trace((asOneRegion ? "restore " : "relocate ") + layout);
        goal = layout;
        CompletableFuture<Boolean> ended = new CompletableFuture<>();
        advance(layout, asOneRegion, MAX_FAILURES, ended);
        return ended;
    }

    private void advance(
            Layout layout,
            boolean asOneRegion,
            int failuresLeft,
            CompletableFuture<Boolean> ended) {
        List<RegionPeer> leaders =
                cluster.latestLeaders().stream()
                        .filter(each -> !each.range().intersect(layout.range()).isEmpty())
                        .toList();
        List<Supplier<CompletableFuture<?>>> commands = new ArrayList<>();
        leaders.forEach(each -> commands.addAll(commandsToward(layout, asOneRegion, each)));
        if (goal != layout || failuresLeft == 0 || (commands.isEmpty() && !leaders.isEmpty())) {
            ended.complete(true);
            return;
        }
        CompletableFuture<?> issued =
                commands.isEmpty()
                        ? CompletableFuture.failedFuture(new TimeoutException("no leader"))
                        : world.pick(commands).get();
        issued.whenComplete((_, failure) ->
                world.after(
                        failure == null ? MILLISECOND : RETRY_NANOS,
                        () ->
                                advance(
                                        layout,
                                        asOneRegion,
                                        failuresLeft - (failure == null ? 0 : 1),
                                        ended)));
    }

    /** Returns the commands of which each would bring a region closer to a layout. */
    private List<Supplier<CompletableFuture<?>>> commandsToward(
            Layout layout, boolean asOneRegion, RegionPeer leader) {
        if (asOneRegion) {
            for (Bytes bound :
                    List.of(layout.range().startInclusive(), layout.range().endExclusive())) {
                if (isInside(bound, leader)) {
                    return List.of(() -> split(leader, bound));
                }
            }
            if (mergeSourceOf(leader) != null
                    && layout.range().contains(leader.range().endExclusive())) {
                return List.of(() -> merge(leader));
            }
        }
        List<Long> current = Layout.storesOf(leader);
        List<Supplier<CompletableFuture<?>>> commands = new ArrayList<>();
        layout.stores().stream()
                .filter(store -> !current.contains(store))
                .forEach(store -> commands.add(() -> addPeer(leader, store)));
        boolean mayRemove = current.size() > 1 && (commands.isEmpty() || world.chance(0.3));
        current.stream()
                .filter(store -> mayRemove && !layout.stores().contains(store))
                .forEach(store -> commands.add(() -> removePeer(leader, store)));
        if (commands.isEmpty() && asOneRegion && leader.self().getStoreId() != layout.leader()) {
            commands.add(() -> transferLeader(leader, layout.leader()));
        }
        return List.copyOf(commands);
    }

    private CompletableFuture<?> addPeer(RegionPeer leader, long store) {
        trace("add store " + store + " to region " + leader.id());
        return nodeOf(leader).confChanges().addPeer(leader, store);
    }

    private CompletableFuture<?> removePeer(RegionPeer leader, long store) {
        trace("remove store " + store + " from region " + leader.id());
        return nodeOf(leader).confChanges().removePeer(leader, store, /* force= */ true);
    }

    private CompletableFuture<?> addPeer(Focus focus) {
        long store = (world.chance(0.5) ? focus.pickStore() : world.pick(cluster.stores)).id();
        return onLeader(
                focus,
                each -> !hasPeerOn(each, store) && each.descriptor().getPeersCount() < maxPeers,
                leader -> addPeer(leader, store));
    }

    private CompletableFuture<?> removePeer(Focus focus) {
        long store = (world.chance(0.5) ? focus.pickStore() : world.pick(cluster.stores)).id();
        return onLeader(
                focus,
                each -> hasPeerOn(each, store) && each.descriptor().getPeersCount() > minPeers,
                leader -> removePeer(leader, store));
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

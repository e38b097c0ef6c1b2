package io.flaredb.it.simulation;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.cluster.SimulatedStore;
import io.flaredb.it.simulation.world.World;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.SetRegionSettingRequest;
import io.flaredb.server.StoreNode;
import io.flaredb.server.change.ConfChangeCoordinator;
import io.flaredb.server.control.Procedure;
import io.flaredb.server.region.RegionPeer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** Issues random administrative commands, which race with each other and with the schedulers. */
final class SimulatedOperator {

    private final SimulatedCluster cluster;
    private final World world;
    private final List<Consumer<RegionPeer>> commands = new ArrayList<>();
    private final int maxRegions;
    private long nextRaceNanos;
    private boolean stopped;

    SimulatedOperator(SimulatedCluster cluster) {
        this.cluster = cluster;
        this.world = cluster.world;
        add(this::split, 3, 8);
        add(this::merge, 2, 8);
        add(this::changePeers, 0, 8);
        add(this::transferLeader, 0, 2);
        add(unused -> toggleDecommission(), 0, 1);
        this.maxRegions = world.random().nextInt(2, 7);
    }

    private void add(Consumer<RegionPeer> command, int minWeight, int maxWeight) {
        commands.addAll(
                Collections.nCopies(world.random().nextInt(minWeight, maxWeight + 1), command));
    }

    void start() {
        cluster.observe(this::onTransition);
        repeat();
    }

    private void repeat() {
        checkProtectedPrefixes();
        if (stopped) {
            cluster.stores.forEach(
                    store -> onPd(pd -> pd.scheduling().cancelDecommission(store.id())));
        } else {
            issueCommand();
        }
        world.after(stopped ? SECOND : world.between(20 * MILLISECOND, 2 * SECOND), this::repeat);
    }

    private void issueCommand() {
        if (!stopped && !cluster.leaders().isEmpty()) {
            world.pick(commands).accept(world.pick(cluster.leaders()));
        }
    }

    /** Most states last a millisecond, so a command at a random time would rarely meet them. */
    private void onTransition(SimulatedStore store, Procedure.Transition transition) {
        if (world.nowNanos() >= nextRaceNanos && world.chance(0.05)) {
            nextRaceNanos = world.nowNanos() + SECOND / 2;
            for (int i = 0; i < 3; i++) {
                world.after(world.random().nextLong(5 * MILLISECOND), this::issueCommand);
            }
        }
    }

    void stop() {
        stopped = true;
    }

    private StoreNode nodeOf(RegionPeer leader) {
        return cluster.storeOf(leader).node();
    }

    private void split(RegionPeer leader) {
        List<Bytes> keys =
                SimulatedWorkload.LETTERS.stream()
                        .flatMap(letter -> Stream.of(letter, letter + "/m"))
                        .map(Bytes::utf8)
                        .filter(leader.range()::contains)
                        .toList();
        if (!keys.isEmpty() && cluster.pd.state().regions().size() < maxRegions) {
            Bytes key = world.pick(keys);
            trace("split region " + leader.id() + " at " + key);
            nodeOf(leader).rangeChanges().split(leader, key, world.chance(0.8));
            if (world.chance(0.15)) {
                world.after(
                        world.between(MILLISECOND, 3 * SECOND),
                        () -> toggleProtection(ByteString.copyFrom(key.unsafeArray(), 0, 1)));
            }
        }
    }

    private void merge(RegionPeer leader) {
        for (RegionPeer source : nodeOf(leader).regions()) {
            Bytes start = source.range().startInclusive();
            if (!start.isEmpty() && start.equals(leader.range().endExclusive())) {
                trace("merge region " + source.id() + " into region " + leader.id());
                nodeOf(leader).rangeChanges().merge(leader, source.id().value());
            }
        }
    }

    private void changePeers(RegionPeer leader) {
        ConfChangeCoordinator changes = nodeOf(leader).confChanges();
        int peers = leader.descriptor().getPeersCount();

        if (peers > 3 || (peers > 1 && world.chance(0.3))) {
            long store = world.pick(leader.descriptor().getPeersList()).getStoreId();
            trace("remove store " + store + " from region " + leader.id());
            changes.removePeer(leader, store, /* force= */ true);
        } else {
            long store = world.pick(cluster.stores).id();
            trace("add store " + store + " to region " + leader.id());
            changes.addPeer(leader, store);
        }
    }

    private void transferLeader(RegionPeer leader) {
        long store = world.pick(leader.descriptor().getPeersList()).getStoreId();
        trace("transfer region " + leader.id() + " to store " + store);
        nodeOf(leader).confChanges().transferLeader(leader, store);
    }

    private void toggleDecommission() {
        StoreRecord store = world.pick(List.copyOf(cluster.pd.state().stores().values()));
        trace((store.isActive() ? "decommission" : "reactivate") + " store " + store.id());
        onPd(
                store.isActive()
                        ? pd -> pd.scheduling().decommission(store.id())
                        : pd -> pd.scheduling().cancelDecommission(store.id()));
    }

    private void toggleProtection(ByteString prefix) {
        var request = SetRegionSettingRequest.newBuilder();
        boolean isProtected = protectedPrefixes().contains(prefix);
        trace((isProtected ? "unprotect" : "protect") + " prefix " + prefix.toStringUtf8());
        onPd(pd ->
                pd.setRegionSetting(
                        (isProtected
                                        ? request.setUnprotectPrefix(prefix)
                                        : request.setProtectPrefix(prefix))
                                .build()));
    }

    private List<ByteString> protectedPrefixes() {
        return cluster.pd.state().config().getRegionSettings().getProtectedPrefixesList();
    }

    /** A replica that is older than the placement driver's route may still have an old boundary. */
    private void checkProtectedPrefixes() {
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

    private void onPd(Consumer<PlacementDriver> command) {
        try {
            command.accept(cluster.pd.driver());
        } catch (PlacementDriverException e) {
            trace("rejected: " + e.getMessage());
        }
    }

    private void trace(String text) {
        world.trace("operator", text);
    }
}

package io.flaredb.it.simulation;

import io.flaredb.bytes.KeyRange;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.cluster.SimulatedStore;
import io.flaredb.it.simulation.raft.SimulatedGroup;
import io.flaredb.kv.apply.KvStateMachine;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.MergePhase;
import io.flaredb.storage.snapshot.RegionChecksum;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Decides whether a cluster without faults and load has finished all of its work. */
record Convergence(SimulatedCluster cluster) {
    /** Returns the work that remains. */
    List<String> pending() {
        List<String> pending = new ArrayList<>();
        cluster.pd
                .state()
                .steps()
                .values()
                .forEach(step ->
                        pending.add(
                                "region "
                                        + step.getRegionId()
                                        + " has the step "
                                        + step.getKind()));
        for (SimulatedStore store : cluster.stores) {
            if (!store.isUp()) {
                pending.add(store.process().host() + " is down");
            }
            if (!store.node().inconsistencies().isEmpty()) {
                pending.add(store.process().host() + " has " + store.node().inconsistencies());
            }
            store.procedures().stream()
                    .filter(each -> !each.procedure().toString().equals("ReplicaComparison"))
                    .forEach(each ->
                            pending.add(
                                    "%s runs %s of region %s in state %s"
                                            .formatted(
                                                    store.process().host(),
                                                    each.procedure(),
                                                    each.region(),
                                                    each.state())));
        }
        if (cluster.damage.isPending()) {
            pending.add("a replica is damaged");
        }
        // The routes never have a gap or an overlap.
        for (RegionRoute route : cluster.pd.state().regions()) {
            Region region = route.getRegion();
            List<RegionPeer> replicas = replicasOf(region.getId());
            if (replicas.size() != region.getPeersCount()
                    || replicas.size() < 3
                    || replicas.stream().noneMatch(RegionPeer::isLeader)
                    || replicas.stream().map(Convergence::idleIndex).distinct().count() > 1) {
                pending.add(
                        "region "
                                + region.getId()
                                + " needs a leader and equal replicas for its route "
                                + SimulatedCluster.describe(region));
            }
        }
        for (RegionPeer replica : cluster.replicas()) {
            String problem = problemOf(replica);
            if (problem != null) {
                pending.add(nameOf(replica) + " " + problem);
            }
        }
        return pending;
    }

    private @Nullable String problemOf(RegionPeer replica) {
        RegionRoute route = cluster.pd.state().regions().find(replica.id().value());
        if (route == null || !route.getRegion().equals(replica.descriptor())) {
            return "differs from its route";
        }
        if (idleIndex(replica) < 0 || replica.metadata().isMembershipAssumed()) {
            return "has not caught up";
        }
        if (replica.mergePhase() != MergePhase.NONE) {
            return "is in a merge";
        }
        if (!replica.pins().timestamps().isEmpty()) {
            return "has a read snapshot";
        }
        TransactionTable transactions = replica.stateMachine().transactions();
        if (transactions.hasLocks() || !transactions.commits().isEmpty()) {
            return "has an unfinished transaction";
        }
        return engineOf(replica)
                        .scanExpiries(replica.range(), Integer.MAX_VALUE, Integer.MAX_VALUE)
                        .entries()
                        .stream()
                        .anyMatch(entry -> entry.expiry() instanceof KeyExpiry.Deadline)
                ? "has a key with a TTL"
                : null;
    }

    /** Compares the stored data. Call it when nothing is pending. */
    void checkData() {
        Map<RegionId, RegionChecksum> checksums = new HashMap<>();
        for (SimulatedStore store : cluster.stores) {
            StorageEngine engine = store.node().engine();
            long ownedKeys = 0;
            for (RegionPeer replica : store.replicas()) {
                RegionChecksum own =
                        engine.exporter()
                                .checksum(
                                        replica.id(),
                                        replica.range(),
                                        KvStateMachine.CANONICALIZER,
                                        () -> false,
                                        Runnable::run)
                                .join();
                RegionChecksum first = checksums.computeIfAbsent(replica.id(), _ -> own);
                ownedKeys += own.casKeys();
                if (!own.equals(first)) {
                    cluster.world.fail(
                            nameOf(replica) + " has " + own + ", but another replica has " + first);
                }
            }
            if (engine.countVersioned(KeyRange.ALL, 10_000).count() != ownedKeys) {
                cluster.world.fail(store.process().host() + " has keys outside its regions");
            }
        }
    }

    private List<RegionPeer> replicasOf(long regionId) {
        return cluster.replicas().stream().filter(each -> each.id().value() == regionId).toList();
    }

    private StorageEngine engineOf(RegionPeer replica) {
        return cluster.storeOf(replica).node().engine();
    }

    private static long idleIndex(RegionPeer replica) {
        return SimulatedCluster.groupOf(replica).map(SimulatedGroup::idleIndex).orElse(-1L);
    }

    private static String nameOf(RegionPeer replica) {
        return "region " + replica.id() + " on store" + replica.self().getStoreId();
    }
}

package io.flaredb.it.simulation.cluster;

import io.flaredb.bytes.Bytes;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.WriteSet;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Changes a replica's data without its log, with valid RocksDB checksums. The damage is one raw key
 * per run. No workload reads raw keys, so only the consistency checks can notice it.
 */
public final class SilentDamage {
    private final SimulatedCluster cluster;
    private @Nullable Bytes key;

    SilentDamage(SimulatedCluster cluster) {
        this.cluster = cluster;
    }

    /** Damages the run's key on the store of a replica. The first call chooses that key. */
    public void inject(RegionPeer near) {
        if (key == null) {
            key = near.range().startInclusive().concat(Bytes.utf8("!"));
        }
        Bytes damaged = key;
        SimulatedStore store = cluster.storeOf(near);
        if (store.replicas().stream()
                .anyMatch(each -> each.isRunning() && each.range().contains(damaged))) {
            write(store, damaged, damaged);
        }
    }

    /** Fails the run if a store reports a difference although nothing is damaged. */
    void checkNoFalseAlarm(SimulatedStore store) {
        if (key == null && !store.node().inconsistencies().isEmpty()) {
            cluster.world.fail(
                    store.process().host()
                            + " has a false alarm: "
                            + store.node().inconsistencies());
        }
    }

    /** Returns whether a store has the damage. */
    public boolean isOn(SimulatedStore store) {
        return key != null && store.node().engine().get(key) != null;
    }

    /** Returns whether some replicas have the damage, and others do not. */
    public boolean isPending() {
        Bytes damaged = key;
        return damaged != null
                && cluster.replicas().stream()
                                .filter(each -> each.range().contains(damaged))
                                .map(each -> isOn(cluster.storeOf(each)))
                                .distinct()
                                .count()
                        > 1;
    }

    /** Acts as the operator, if a store reports that the replicas differ without a majority. */
    public void resolveDispute() {
        Bytes damaged = key;
        List<SimulatedStore> running =
                cluster.stores.stream().filter(SimulatedStore::isUp).toList();
        if (damaged != null
                && running.stream()
                        .flatMap(each -> each.node().inconsistencies().stream())
                        .anyMatch(each -> !each.getRebuilding())) {
            cluster.world.reached("operator resolves a dispute");
            running.forEach(each -> write(each, damaged, null));
            // A real operator would remove a lagging peer, which can no longer withdraw its
            // dissent.
            cluster.replicas().forEach(each -> each.dispute().decide(0, List.of(), false));
        }
    }

    private static void write(SimulatedStore store, Bytes key, @Nullable Bytes value) {
        StorageEngine engine = store.node().engine();
        WriteSet writes = new WriteSet();
        writes.add(new Mutation(ColumnFamily.RAW, key, value == null ? null : value.toByteArray()));
        engine.replicas().stageRegionState(writes);
        engine.replicas().flush();
    }
}

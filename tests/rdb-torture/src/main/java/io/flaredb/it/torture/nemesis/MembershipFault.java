package io.flaredb.it.torture.nemesis;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.ReplicaPlacement;
import io.flaredb.it.torture.cluster.TortureCluster;
import java.util.List;
import java.util.random.RandomGenerator;

/**
 * Adds replicas on servers that have none, and removes other replicas when it is healed. The
 * recovery completes any change that fails halfway.
 */
final class MembershipFault implements Fault {
    private long seed;

    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        seed = random.nextLong();
        int first = random.nextInt(cluster.regions());
        int times = random.nextInt(1, 3);
        int done = 0;
        String failure = "";
        for (int i = 0; i < times; i++) {
            try {
                ReplicaPlacement placement = cluster.placement();
                RegionInfo region = placement.regions().get((first + i) % cluster.regions());
                Machine joining = placement.serverWithout(region).orElseThrow();
                cluster.operator().cluster().addPeer(region.id(), joining.node().storeId());
                done++;
            } catch (FlareDbException | java.util.NoSuchElementException e) {
                failure = "; " + e; // a concurrent fault or scheduler step
            }
        }
        return new Injection("added %d of %d replicas".formatted(done, times) + failure, done > 0);
    }

    @Override
    public void heal(TortureCluster cluster) {
        FlareDb operator = cluster.operator();
        try {
            for (RegionInfo region : cluster.placement().regions()) {
                List<Long> stores = region.peerStoreIds();
                if (stores.size() > cluster.replicas()) {
                    int leaving = (int) Math.floorMod(seed, (long) stores.size());
                    operator.cluster().removePeer(region.id(), stores.get(leaving));
                }
            }
        } catch (FlareDbException e) {
            // A concurrent fault prevented the change. Recovery removes the extra replica.
        }
    }
}

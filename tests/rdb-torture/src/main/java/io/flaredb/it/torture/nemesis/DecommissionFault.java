package io.flaredb.it.torture.nemesis;

import io.flaredb.client.FlareDbException;
import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import java.util.List;
import java.util.random.RandomGenerator;

/** Starts to decommission a node. The recovery waits until the cluster has drained it. */
final class DecommissionFault implements Fault {
    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        List<Machine> victims = Victims.one(cluster, random);
        try {
            for (Machine victim : victims) {
                cluster.operator().cluster().decommissionStore(victim.node().storeId());
            }
        } catch (FlareDbException e) { // caused by a concurrent fault
            return new Injection(Victims.names(victims) + ": " + e.getMessage(), false);
        }
        return new Injection("draining " + Victims.names(victims), !victims.isEmpty());
    }

    @Override
    public boolean affectsOneNode() {
        return true;
    }
}

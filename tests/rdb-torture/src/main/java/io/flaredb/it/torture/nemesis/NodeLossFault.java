package io.flaredb.it.torture.nemesis;

import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import java.util.List;
import java.util.random.RandomGenerator;

/**
 * Kills a node and deletes its data. The cluster must rebuild the node's replicas and replace its
 * PD member without any command.
 */
final class NodeLossFault implements Fault {
    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        List<Machine> drawn = Victims.one(cluster, random);
        // A node with corrupt data may need a wipe too; see CorruptionFault.
        List<Machine> victims = cluster.corruptServer().map(List::of).orElse(drawn);
        for (Machine victim : victims) {
            victim.wipe();
            victim.setLost(true);
        }
        return new Injection("destroyed " + Victims.names(victims), !victims.isEmpty());
    }

    @Override
    public boolean affectsOneNode() {
        return true;
    }
}

package io.flaredb.it.torture.nemesis;

import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import java.util.List;
import java.util.random.RandomGenerator;

/** Kills one server, a majority or all servers with {@code kill -9}. */
final class KillFault implements Fault {
    private List<Machine> victims = List.of();

    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        victims = Victims.pick(cluster, random);
        victims.forEach(victim -> victim.node().kill());
        return new Injection("kill -9 " + Victims.names(victims), !victims.isEmpty());
    }

    @Override
    public boolean affectsOneNode() {
        return victims.size() == 1;
    }
}

package io.flaredb.it.torture.nemesis;

import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import java.util.List;
import java.util.random.RandomGenerator;

/** Pauses one server, a majority or all servers with SIGSTOP, and later resumes them. */
final class PauseFault implements Fault {
    private List<Machine> victims = List.of();

    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        victims = Victims.pick(cluster, random);
        victims.forEach(victim -> victim.node().pause());
        return new Injection("pause " + Victims.names(victims), !victims.isEmpty());
    }

    @Override
    public void heal(TortureCluster cluster) {
        victims.forEach(victim -> victim.node().resume());
    }

    @Override
    public boolean affectsOneNode() {
        return victims.size() == 1;
    }
}

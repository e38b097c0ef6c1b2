package io.flaredb.it.torture.nemesis;

import io.flaredb.it.torture.cluster.TortureCluster;
import java.util.random.RandomGenerator;

/** Kills or pauses the PD. */
final class PdFault implements Fault {
    private boolean paused;

    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        if (!cluster.pd().isRunning()) {
            return new Injection("pd is already down", false);
        }
        paused = random.nextInt(3) == 0;
        if (paused) {
            cluster.pd().node().pause();
            return new Injection("pause pd", true);
        }
        cluster.pd().node().kill();
        return new Injection("kill -9 pd", true);
    }

    @Override
    public void heal(TortureCluster cluster) {
        if (paused) {
            cluster.pd().node().resume();
        }
    }
}

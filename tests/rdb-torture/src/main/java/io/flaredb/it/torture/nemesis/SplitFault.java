package io.flaredb.it.torture.nemesis;

import io.flaredb.it.torture.cluster.TortureCluster;
import java.util.random.RandomGenerator;

/** A round in which only the {@link RangeChanger} disturbs the cluster. */
final class SplitFault implements Fault {
    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        return new Injection("regions keep splitting and merging", true);
    }

    @Override
    public boolean affectsOneNode() {
        return true;
    }
}

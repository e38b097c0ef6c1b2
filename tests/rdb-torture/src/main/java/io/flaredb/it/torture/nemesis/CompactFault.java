package io.flaredb.it.torture.nemesis;

import io.flaredb.client.FlareDbException;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.it.torture.cluster.TortureCluster;
import java.time.Duration;
import java.util.random.RandomGenerator;

/** Compacts the data and the Raft logs of all stores under load, as {@code store compact} does. */
final class CompactFault implements Fault {
    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        int done = 0;
        try {
            for (StoreInfo store : cluster.operator().cluster().stores()) {
                if (store.state() == StoreInfo.State.UP) {
                    cluster.operator().cluster().compactStore(store.id());
                    done++;
                }
            }
        } catch (FlareDbException e) {
            // A concurrent fault prevented the compaction.
        }
        return new Injection("compacted %d stores".formatted(done), done > 0);
    }

    @Override
    public Duration duration(Duration planned) {
        return Duration.ZERO;
    }
}

package io.flaredb.it.torture.nemesis;

import io.flaredb.client.FlareDbException;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.it.torture.cluster.TortureCluster;
import java.time.Duration;
import java.util.List;
import java.util.random.RandomGenerator;

/**
 * Transfers the leadership of several regions in a row. This is harmless unless it coincides with
 * another fault.
 */
final class TransferFault implements Fault {
    private static final int MAX_TRANSFERS = 6;

    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        int times = random.nextInt(1, MAX_TRANSFERS);
        int done = 0;
        for (int i = 0; i < times; i++) {
            int region = random.nextInt(cluster.regions());
            int peer = random.nextInt(cluster.servers().size());
            try {
                RegionInfo info = cluster.operator().cluster().regions().get(region);
                List<Long> others =
                        info.peerStoreIds().stream()
                                .filter(store -> store != info.leaderStoreId().orElse(0))
                                .toList();
                if (!others.isEmpty()) {
                    long store = others.get(peer % others.size());
                    cluster.operator().cluster().transferLeader(info.id(), store);
                    done++;
                }
            } catch (FlareDbException e) {
                // A concurrent fault or a lagging peer prevented the transfer.
            }
        }
        return new Injection("transferred %d of %d leaders".formatted(done, times), done > 0);
    }

    @Override
    public Duration duration(Duration planned) {
        return Duration.ZERO;
    }
}

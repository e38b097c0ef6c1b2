package io.flaredb.it.torture.nemesis;

import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import java.io.IOException;
import java.util.List;
import java.util.random.RandomGenerator;

/**
 * Fills a server's disk until the server is using its reserve, which it must survive. One injection
 * in four takes the last byte. Only then may the server exit, because a write that is already in
 * progress can fail.
 */
final class DiskFullFault implements Fault {
    /** The reserve of a server with small memtables; see {@link TortureCluster}. */
    private static final int RESERVE_KIB = 64 << 10;

    /** Half of the floor, below which a server rejects deletes too. */
    private static final int MIN_FREE_KIB = 4 << 10;

    private List<Machine> victims = List.of();

    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) throws IOException {
        long freeBytes =
                random.nextInt(4) == 0 ? 0 : (long) random.nextInt(MIN_FREE_KIB, RESERVE_KIB) << 10;
        victims = Victims.one(cluster, random);
        for (Machine victim : victims) {
            if (freeBytes == 0) {
                victim.allowExit();
            }
            victim.disk().fill(freeBytes);
        }
        String text =
                "filled the disk of %s, leaving %d KiB"
                        .formatted(Victims.names(victims), freeBytes >> 10);
        return new Injection(text, !victims.isEmpty());
    }

    @Override
    public void heal(TortureCluster cluster) throws IOException {
        for (Machine victim : victims) {
            victim.disk().free();
        }
    }
}

package io.flaredb.it.torture.nemesis;

import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import java.io.IOException;
import java.util.List;
import java.util.random.RandomGenerator;

/** Fills a server's disk completely or almost completely. The server may reject writes or exit. */
final class DiskFullFault implements Fault {
    /** Below the 640 KiB that a server needs to accept writes; see {@link TortureCluster}. */
    private static final int MAX_FREE_KIB = 600;

    private List<Machine> victims = List.of();

    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) throws IOException {
        long freeBytes = random.nextBoolean() ? 0 : (long) random.nextInt(MAX_FREE_KIB) << 10;
        victims = Victims.one(cluster, random);
        for (Machine victim : victims) {
            victim.allowExit();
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

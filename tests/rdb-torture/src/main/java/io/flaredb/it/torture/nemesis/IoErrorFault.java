package io.flaredb.it.torture.nemesis;

import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import java.util.List;
import java.util.random.RandomGenerator;

/** Makes the writes or fsyncs of a node fail. The node must exit in response. */
final class IoErrorFault implements Fault {
    private List<Machine> victims = List.of();

    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        victims = Victims.one(cluster, random);
        boolean syncs = random.nextBoolean();
        int before = failures();
        for (Machine victim : victims) {
            victim.allowExit();
            if (syncs) {
                victim.diskErrors().failSyncs();
            } else {
                victim.diskErrors().failWrites();
            }
        }
        String text =
                "failing the %s of %s"
                        .formatted(syncs ? "syncs" : "writes", Victims.names(victims));
        return new Injection(text, Fault.awaitEffect(() -> failures() > before));
    }

    private int failures() {
        return victims.stream()
                .map(Machine::diskErrors)
                .mapToInt(disk -> disk.failedWrites() + disk.failedSyncs())
                .sum();
    }

    @Override
    public void heal(TortureCluster cluster) {
        victims.forEach(victim -> victim.diskErrors().heal());
    }
}

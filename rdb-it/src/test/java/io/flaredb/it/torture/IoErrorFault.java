package io.flaredb.it.torture;

import java.util.List;
import java.util.random.RandomGenerator;

/** Makes the writes or fsyncs of a server or the PD fail. A server must exit in response. */
final class IoErrorFault implements Fault {
    private List<Machine> victims = List.of();

    @Override
    public Deed begin(TortureCluster cluster, RandomGenerator random) {
        victims =
                random.nextInt(5) == 0 && cluster.pd().isRunning()
                        ? List.of(cluster.pd())
                        : Victims.one(cluster, random);
        boolean syncs = random.nextBoolean();
        int before = failures();
        for (Machine victim : victims) {
            victim.expectEnd();
            if (syncs) {
                victim.diskErrors().failSyncs();
            } else {
                victim.diskErrors().failWrites();
            }
        }
        String text =
                "failing the %s of %s"
                        .formatted(syncs ? "syncs" : "writes", Victims.names(victims));
        return new Deed(text, Fault.comesTo(() -> failures() > before));
    }

    private int failures() {
        return victims.stream()
                .map(Machine::diskErrors)
                .mapToInt(disk -> disk.failedWrites() + disk.failedSyncs())
                .sum();
    }

    @Override
    public void end(TortureCluster cluster) {
        victims.forEach(victim -> victim.diskErrors().heal());
    }
}

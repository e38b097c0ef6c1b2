package io.flaredb.it.torture.nemesis;

import io.flaredb.it.fault.PowerLoss;
import io.flaredb.it.fault.PowerLoss.LostData;
import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import java.util.List;
import java.util.random.RandomGenerator;

/** Simulates a power loss on one server, a majority or all servers. */
final class PowerFault implements Fault {
    private List<Machine> victims = List.of();

    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) throws Exception {
        victims = Victims.pick(cluster, random);
        victims.forEach(victim -> victim.node().kill());
        PowerLoss loss = PowerLoss.values()[random.nextInt(PowerLoss.values().length)];
        LostData damage = new LostData(0, 0);
        for (Machine victim : victims) {
            damage = damage.plus(victim.losePower(loss, random));
        }
        String text =
                "%s power loss on %s: discarded %d bytes in %d files"
                        .formatted(loss, Victims.names(victims), damage.bytes(), damage.files());
        return new Injection(text, !victims.isEmpty());
    }

    @Override
    public boolean affectsOneNode() {
        return victims.size() == 1;
    }
}

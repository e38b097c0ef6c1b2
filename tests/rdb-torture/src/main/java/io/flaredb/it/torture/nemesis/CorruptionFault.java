package io.flaredb.it.torture.nemesis;

import io.flaredb.it.fault.FileCorruption;
import io.flaredb.it.fault.FileCorruption.Flip;
import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.random.RandomGenerator;

/**
 * Corrupts bytes on the disk of a stopped server. The server must never serve them: it either fails
 * to start or exits when it reads them, and is then wiped.
 *
 * <p>The fault targets the same server until its corrupt files are gone, because a region with
 * three replicas does not survive two wiped servers.
 */
final class CorruptionFault implements Fault {
    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        FileCorruption kind =
                FileCorruption.values()[random.nextInt(FileCorruption.values().length)];
        List<Machine> drawn = Victims.one(cluster, random);
        List<Machine> victims = cluster.corruptServer().map(List::of).orElse(drawn);
        boolean tookEffect = false;
        StringBuilder text = new StringBuilder(kind + " of " + Victims.names(victims));
        for (Machine victim : victims) {
            if (!victim
                    // the effects of a power loss could be indistinguishable from corruption
                    .isRunning()) {
                text.append(": already stopped");
                continue;
            }
            victim.node().close();
            Optional<Flip> flip = kind.flip(victim.node().spec().data(), random);
            tookEffect |= flip.isPresent();
            flip.ifPresent(each -> victim.markCorrupt(each.file()));
            text.append(": ").append(flip.map(Flip::toString).orElse("no such file"));
        }
        return new Injection(text.toString(), tookEffect);
    }

    @Override
    public Duration duration(Duration planned) {
        return Duration.ZERO;
    }
}

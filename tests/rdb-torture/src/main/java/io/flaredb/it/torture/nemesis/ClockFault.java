package io.flaredb.it.torture.nemesis;

import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.random.RandomGenerator;

/**
 * Moves the wall clock of one node forward or backward, and later resets it. With most clocks
 * wrong, a restart may expire keys early.
 */
final class ClockFault implements Fault {
    private static final long LARGE_JUMP_MILLIS = 15 * 60 * 1_000;
    private static final long SMALL_JUMP_MILLIS = 3_000;

    private List<Machine> victims = List.of();

    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        victims = Victims.one(cluster, random);
        List<String> jumps = new ArrayList<>();
        for (Machine victim : victims) {
            long max = random.nextBoolean() ? LARGE_JUMP_MILLIS : SMALL_JUMP_MILLIS;
            Duration jump = Duration.ofMillis(random.nextLong(-max, max));
            victim.clock().set(jump);
            jumps.add(victim + " by " + jump.toMillis() + " ms");
        }
        String text = victims.isEmpty() ? Victims.names(victims) : String.join(", ", jumps);
        return new Injection("moved the clock of " + text, !victims.isEmpty());
    }

    @Override
    public void heal(TortureCluster cluster) {
        victims.forEach(victim -> victim.clock().set(Duration.ZERO));
    }

    @Override
    public boolean affectsOneNode() {
        return victims.size() == 1;
    }
}

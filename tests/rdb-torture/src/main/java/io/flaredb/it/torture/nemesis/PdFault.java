package io.flaredb.it.torture.nemesis;

import io.flaredb.client.FlareDbException;
import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import io.flaredb.proto.pd.PdMember;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;

/**
 * Makes the leader of the PD lose its leadership, often with a clock that differs from the others.
 */
final class PdFault implements Fault {
    private static final long MAX_CLOCK_JUMP_MILLIS = Duration.ofMinutes(15).toMillis();

    private enum Action {
        KILL,
        PAUSE,
        TRANSFER,
        ISOLATE
    }

    private final List<Runnable> undo = new ArrayList<>();

    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        Action action =
                Action.values()[
                        random.nextInt(Action.values().length - (cluster.hasNetwork() ? 0 : 1))];
        long jumpMillis =
                random.nextBoolean()
                        ? random.nextLong(-MAX_CLOCK_JUMP_MILLIS, MAX_CLOCK_JUMP_MILLIS)
                        : 0;
        Optional<Machine> found = cluster.pd().leader();
        if (found.isEmpty()) {
            return new Injection("the PD has no leader", false);
        }
        Machine leader = found.get();
        String text = action + " the PD leader " + leader;
        if (jumpMillis != 0 && leader.hasFakeClock()) {
            leader.clock().set(Duration.ofMillis(jumpMillis));
            undo.add(() -> leader.clock().set(Duration.ZERO));
            Fault.awaitEffect(() -> issuesTimestamp(cluster));
            text += " after moving its clock by " + jumpMillis + " ms";
        }
        switch (action) {
            case KILL -> leader.node().kill();
            case PAUSE -> {
                leader.node().pause();
                undo.add(leader.node()::resume);
            }
            case ISOLATE -> {
                // Clients still reach it, so it must notice by itself that it has been replaced.
                cluster.network()
                        .partition(
                                Set.of(leader.number()),
                                cluster.servers().stream()
                                        .filter(other -> other != leader)
                                        .map(Machine::number)
                                        .collect(Collectors.toSet()));
                undo.add(cluster.network()::heal);
            }
            case TRANSFER -> {
                return new Injection(text, transfer(cluster, leader, random));
            }
        }
        return new Injection(text, true);
    }

    private static boolean issuesTimestamp(TortureCluster cluster) {
        try {
            return cluster.operator().tso().next() != 0;
        } catch (FlareDbException e) {
            return false;
        }
    }

    private static boolean transfer(
            TortureCluster cluster, Machine leader, RandomGenerator random) {
        List<PdMember> followers =
                cluster.pd().members().stream()
                        .filter(member -> !member.getAddress().equals(leader.address()))
                        .toList();
        if (followers.isEmpty()) {
            return false;
        }
        try {
            cluster.operator()
                    .cluster()
                    .transferPdLeader(followers.get(random.nextInt(followers.size())).getId());
            return true;
        } catch (FlareDbException e) {
            return false; // a concurrent fault prevented the transfer
        }
    }

    @Override
    public void heal(TortureCluster cluster) {
        undo.forEach(Runnable::run);
    }

    @Override
    public boolean affectsOneNode() {
        return true;
    }
}

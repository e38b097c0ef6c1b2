package io.flaredb.it.torture.nemesis;

import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;

/** Selects the servers that a fault affects: usually one, sometimes a majority or all. */
final class Victims {
    private Victims() {}

    /** Selects among the running servers; the result is empty if none is running. */
    static List<Machine> pick(TortureCluster cluster, RandomGenerator random) {
        int choice = random.nextInt(10);
        int all = cluster.servers().size();
        if (choice < 6) {
            return one(cluster, random);
        }
        List<Machine> running =
                new ArrayList<>(cluster.servers().stream().filter(Machine::isRunning).toList());
        Collections.shuffle(running, new Random(random.nextLong()));
        return running.subList(0, Math.min(running.size(), choice < 8 ? all / 2 + 1 : all));
    }

    /** Selects one running server, if there is one. */
    static List<Machine> one(TortureCluster cluster, RandomGenerator random) {
        return cluster.anyServer(random).map(List::of).orElse(List.of());
    }

    static String names(List<Machine> machines) {
        return machines.isEmpty()
                ? "no server (none is running)"
                : machines.stream().map(Machine::toString).collect(Collectors.joining(" and "));
    }
}

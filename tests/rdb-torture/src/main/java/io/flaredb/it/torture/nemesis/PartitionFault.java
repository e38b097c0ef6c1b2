package io.flaredb.it.torture.nemesis;

import io.flaredb.it.fault.VirtualNetwork;
import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;

/** Drops packets between processes. Open connections are not reset; they time out. */
final class PartitionFault implements Fault {
    private static final int[] LOSS_PERCENT = {5, 20, 50};

    /** The shapes of a partition. */
    private enum Shape {
        /** One server is isolated from everything. */
        ISOLATED,
        /** One server is partitioned from the other servers, but not from clients. */
        SERVERS_ONLY,
        /** The servers form two groups. Clients reach both. */
        SPLIT,
        /** Packets from one server to another are dropped, in that direction only. */
        ONE_WAY,
        /** One server can send to the other servers, but not receive from them. */
        INBOUND,
        /** Each server reaches only its neighbours. With three servers, one link is down. */
        RING,
        /** A percentage of the packets is dropped. */
        LOSS
    }

    private boolean affectsOneNode;

    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        VirtualNetwork network = cluster.network();
        List<Integer> servers =
                new ArrayList<>(cluster.servers().stream().map(Machine::number).toList());
        Collections.shuffle(servers, new Random(random.nextLong()));
        servers.sort(Comparator.comparing(each -> !cluster.servers().get(each).isRunning()));
        int first = cluster.anyServer(random).map(Machine::number).orElse(servers.getFirst());
        servers.remove(/* element */ (Integer) first);
        servers.addFirst(first);
        Shape shape = Shape.values()[random.nextInt(Shape.values().length)];
        affectsOneNode =
                switch (shape) {
                    case ISOLATED, SERVERS_ONLY, ONE_WAY, INBOUND -> true;
                    case SPLIT, RING, LOSS -> false;
                };
        String text = partition(network, shape, servers, random);
        // No packets are dropped if the affected servers are stopped or idle.
        return new Injection(
                shape + " " + text,
                Fault.awaitEffect(() ->
                        servers.stream().anyMatch(server -> network.droppedPackets(server) > 0)));
    }

    private static String partition(
            VirtualNetwork network, Shape shape, List<Integer> servers, RandomGenerator random) {
        int first = servers.getFirst();
        Set<Integer> others = Set.copyOf(servers.subList(1, servers.size()));
        return switch (shape) {
            case ISOLATED -> {
                network.isolate(first);
                yield name(first);
            }
            case SERVERS_ONLY -> {
                network.partition(Set.of(first), others);
                yield name(first);
            }
            case SPLIT -> {
                int middle = servers.size() / 2;
                Set<Integer> one = new TreeSet<>(servers.subList(0, middle));
                Set<Integer> other = new TreeSet<>(servers.subList(middle, servers.size()));

                network.partition(one, other);
                yield names(one) + " from " + names(other);
            }
            case ONE_WAY -> {
                network.block(servers.get(1), first);
                yield name(first) + " receives nothing from " + name(servers.get(1));
            }
            case INBOUND -> {
                others.forEach(other -> network.block(other, first));

                yield name(first);
            }
            case RING -> {
                if (servers.size() > 3) {
                    network.ring(servers);
                } else {
                    network.partition(Set.of(first), Set.of(servers.get(1)));
                }
                yield names(servers);
            }
            case LOSS -> {
                int percent = LOSS_PERCENT[random.nextInt(LOSS_PERCENT.length)];
                List<Integer> affected = random.nextBoolean() ? List.of(first) : servers;
                affected.forEach(server -> network.setPacketLoss(server, percent));
                yield percent + "% of " + names(affected);
            }
        };
    }

    private static String names(Iterable<Integer> servers) {
        List<String> names = new ArrayList<>();
        servers.forEach(server -> names.add(server.toString()));
        return names.stream().collect(Collectors.joining("+"));
    }

    private static String name(int server) {
        return "node-" + server;
    }

    @Override
    public void heal(TortureCluster cluster) {
        cluster.network().heal();
    }

    @Override
    public boolean affectsOneNode() {
        return affectsOneNode;
    }
}

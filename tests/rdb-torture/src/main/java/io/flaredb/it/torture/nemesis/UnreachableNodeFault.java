package io.flaredb.it.torture.nemesis;

import io.flaredb.it.fault.VirtualNetwork;
import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import io.flaredb.net.HostAndPort;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.random.RandomGenerator;

/**
 * Makes one node unreachable while its own Raft requests succeed, so no election timeout expires.
 */
final class UnreachableNodeFault implements Fault {
    /**
     * Gives the schedulers time to move leadership back to the node, which they must not do if its
     * port is closed.
     */
    private static final Duration EXTRA_DURATION = Duration.ofSeconds(10);

    private final String description;
    private final BiConsumer<VirtualNetwork, Machine> dropPackets;

    private UnreachableNodeFault(
            String description, BiConsumer<VirtualNetwork, Machine> dropPackets) {
        this.description = description;
        this.dropPackets = dropPackets;
    }

    static Fault closedPort() {
        return new UnreachableNodeFault(
                "closed the port of ",
                (network, node) ->
                        network.closePort(node.number(), HostAndPort.parse(node.address()).port()));
    }

    static Fault clientPartition() {
        return new UnreachableNodeFault(
                "partitioned the clients from ",
                (network, node) ->
                        network.partition(Set.of(VirtualNetwork.CLIENT), Set.of(node.number())));
    }

    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        VirtualNetwork network = cluster.network();
        List<Machine> victims = Victims.one(cluster, random);
        victims.forEach(victim -> dropPackets.accept(network, victim));
        return new Injection(
                description + Victims.names(victims),
                Fault.awaitEffect(() ->
                        victims.stream()
                                .anyMatch(victim -> network.droppedPackets(victim.number()) > 0)));
    }

    @Override
    public void heal(TortureCluster cluster) {
        cluster.network().heal();
    }

    @Override
    public Duration duration(Duration planned) {
        return planned.plus(EXTRA_DURATION);
    }

    @Override
    public boolean affectsOneNode() {
        return true;
    }
}

package io.flaredb.compare.system;

import io.flaredb.compare.load.LoadArguments;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Starts ZooKeeper with its default durability: the transaction log is synced before each response.
 */
final class ZooKeeperSystem implements ComparedSystem {
    private final Installation installation;

    ZooKeeperSystem(Installation installation) {
        this.installation = installation;
    }

    @Override
    public String name() {
        return "zookeeper";
    }

    @Override
    public Optional<String> skipReason(int nodes) {
        return installation.notBuilt("compare");
    }

    @Override
    public List<String> start(Path directory, int nodes, ProcessGroup processes)
            throws IOException {
        List<Integer> ports = LoopbackPorts.free(3 * nodes);
        List<Integer> clients = ports.subList(0, nodes);
        List<String> members = new ArrayList<>();
        for (int i = 1; i <= nodes && nodes > 1; i++) {
            members.add(
                    "server.%d=127.0.0.1:%d:%d"
                            .formatted(i, ports.get(nodes + i - 1), ports.get(2 * nodes + i - 1)));
        }
        List<ProcessGroup.Child> children = new ArrayList<>();
        for (int i = 1; i <= nodes; i++) {
            Path data = Files.createDirectories(directory.resolve("zookeeper-" + i));
            Files.writeString(data.resolve("myid"), Integer.toString(i));
            List<String> settings =
                    new ArrayList<>(
                            List.of(
                                    "dataDir=" + data,
                                    "clientPort=" + clients.get(i - 1),
                                    "clientPortAddress=127.0.0.1",
                                    "admin.enableServer=false",
                                    "maxClientCnxns=0", // the default is 60 per IP address
                                    "tickTime=2000",
                                    "initLimit=10",
                                    "syncLimit=5"));
            settings.addAll(members);
            Path file = Files.write(directory.resolve("zookeeper-" + i + ".cfg"), settings);
            children.add(
                    processes.start(
                            "zookeeper-" + i,
                            installation.java(
                                    "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                                    List.of(file.toString())),
                            Map.of()));
        }
        for (int i = 0; i < nodes; i++) {
            LoopbackPorts.awaitListening(clients.get(i), children.get(i));
        }
        return clients.stream().map(LoopbackPorts::address).toList();
    }

    @Override
    public List<String> client(Path directory, LoadArguments load) {
        return installation.driver("ZooKeeperTarget", load.toArguments());
    }
}

package io.flaredb.compare.system;

import io.flaredb.bench.Workload;
import io.flaredb.compare.load.LoadArguments;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Starts the bare-Raft baseline: FlareDB's Raft, log and transport without the key-value layer. The
 * first node also acts as the client.
 */
final class BareRaftSystem implements ComparedSystem {
    private static final String MAIN = "io.flaredb.compare.raft.BareRaftNode";

    private final Installation installation;

    BareRaftSystem(Installation installation) {
        this.installation = installation;
    }

    @Override
    public String name() {
        return "bare-raft";
    }

    @Override
    public Optional<String> skipReason(int nodes) {
        return installation.notBuilt("compare");
    }

    @Override
    public boolean supports(Workload workload) {
        return workload == Workload.PUT || workload == Workload.GET;
    }

    @Override
    public List<String> start(Path directory, int nodes, ProcessGroup processes)
            throws IOException {
        List<Integer> ports = LoopbackPorts.free(nodes);
        List<String> addresses = ports.stream().map(LoopbackPorts::address).toList();
        for (int i = 2; i <= nodes; i++) {
            LoopbackPorts.awaitListening(
                    ports.get(i - 1),
                    processes.start(
                            "raft-" + i,
                            installation.java(MAIN, nodeArguments(i, directory, addresses)),
                            Map.of()));
        }
        return addresses;
    }

    private static List<String> nodeArguments(int number, Path directory, List<String> addresses) {
        return List.of(
                Integer.toString(number),
                directory.resolve("raft-" + number).toString(),
                String.join(",", addresses));
    }

    @Override
    public List<String> client(Path directory, LoadArguments load) {
        List<String> arguments = new ArrayList<>(nodeArguments(1, directory, load.addresses()));
        arguments.addAll(load.toArguments());
        return installation.java(MAIN, arguments);
    }

    @Override
    public boolean hasRemoteClients() {
        return false;
    }
}

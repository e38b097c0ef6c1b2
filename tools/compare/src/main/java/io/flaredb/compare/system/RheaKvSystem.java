package io.flaredb.compare.system;

import io.flaredb.compare.load.LoadArguments;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Starts RheaKV with one region, a synced Raft log and no placement driver. */
final class RheaKvSystem implements ComparedSystem {
    private final Installation installation;

    RheaKvSystem(Installation installation) {
        this.installation = installation;
    }

    @Override
    public String name() {
        return "rheakv";
    }

    @Override
    public Optional<String> skipReason(int nodes) {
        return installation.notBuilt("compare-rheakv");
    }

    @Override
    public List<String> start(Path directory, int nodes, ProcessGroup processes)
            throws IOException {
        List<Integer> ports = LoopbackPorts.free(nodes);
        List<String> addresses = ports.stream().map(LoopbackPorts::address).toList();
        List<ProcessGroup.Child> children = new ArrayList<>();
        for (int i = 0; i < nodes; i++) {
            String name = "rheakv-" + i;
            Path data = Files.createDirectories(directory.resolve(name));
            children.add(
                    processes.start(
                            name,
                            installation.rheaKv(
                                    "RheaKvServer",
                                    List.of(
                                            addresses.get(i),
                                            String.join(",", addresses),
                                            data.toString())),
                            Map.of()));
        }
        for (int i = 0; i < nodes; i++) {
            LoopbackPorts.awaitListening(ports.get(i), children.get(i));
        }
        return addresses;
    }

    @Override
    public List<String> client(Path directory, LoadArguments load) {
        return installation.rheaKv("RheaKvTarget", load.toArguments());
    }
}

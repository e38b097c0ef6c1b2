package io.flaredb.compare.system;

import io.flaredb.bench.Workload;
import io.flaredb.compare.load.LoadArguments;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** Starts an etcd cluster with default settings, except for a larger storage quota. */
final class EtcdSystem implements ComparedSystem {
    /**
     * etcd keeps the history of every key, so a long run would exceed the default quota of 2 GB.
     */
    private static final long QUOTA_BYTES = 8L << 30;

    private final Installation installation;

    EtcdSystem(Installation installation) {
        this.installation = installation;
    }

    @Override
    public String name() {
        return "etcd";
    }

    @Override
    public Optional<String> skipReason(int nodes) {
        return installation.etcd() == null
                ? Optional.of("etcd is not installed and could not be downloaded")
                : Optional.empty();
    }

    @Override
    public Optional<String> version() {
        @Nullable Path program = installation.etcd();
        return program == null
                ? Optional.empty()
                : ProgramVersion.of(List.of(program.toString(), "--version"), Map.of());
    }

    @Override
    public boolean supports(Workload workload) {
        return COORDINATION.contains(workload) || ComparedSystem.super.supports(workload);
    }

    @Override
    public List<String> start(Path directory, int nodes, ProcessGroup processes)
            throws IOException {
        @Nullable Path program = installation.etcd();
        if (program == null) {
            throw new IllegalStateException("etcd is not installed");
        }
        List<Integer> ports = LoopbackPorts.free(2 * nodes);
        List<Integer> clients = ports.subList(0, nodes);
        List<Integer> peers = ports.subList(nodes, 2 * nodes);
        String cluster =
                IntStream.range(0, nodes)
                        .mapToObj(i -> "etcd-" + i + "=" + url(peers.get(i)))
                        .collect(Collectors.joining(","));
        List<ProcessGroup.Child> children = new ArrayList<>();
        for (int i = 0; i < nodes; i++) {
            String name = "etcd-" + i;
            List<String> command =
                    List.of(
                            program.toString(),
                            "--name=" + name,
                            "--data-dir=" + directory.resolve(name),
                            "--listen-client-urls=" + url(clients.get(i)),
                            "--advertise-client-urls=" + url(clients.get(i)),
                            "--listen-peer-urls=" + url(peers.get(i)),
                            "--initial-advertise-peer-urls=" + url(peers.get(i)),
                            "--initial-cluster=" + cluster,
                            "--initial-cluster-state=new",
                            "--quota-backend-bytes=" + QUOTA_BYTES,
                            "--logger=zap",
                            "--log-level=error");
            children.add(processes.start(name, command, Map.of()));
        }
        for (int i = 0; i < nodes; i++) {
            LoopbackPorts.awaitListening(clients.get(i), children.get(i));
        }
        return clients.stream().map(LoopbackPorts::address).toList();
    }

    private static String url(int port) {
        return "http://" + LoopbackPorts.address(port);
    }

    @Override
    public List<String> client(Path directory, LoadArguments load) {
        return installation.driver("EtcdLoad", load.toArguments());
    }
}

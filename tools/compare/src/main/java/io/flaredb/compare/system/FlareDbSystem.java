package io.flaredb.compare.system;

import static java.util.stream.Collectors.joining;

import io.flaredb.bench.Workload;
import io.flaredb.bytes.Bytes;
import io.flaredb.compare.load.LoadArguments;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Starts a placement driver and one FlareDB server per node, with default settings. */
final class FlareDbSystem implements ComparedSystem {
    private final Installation installation;
    private final List<Bytes> splitKeys;

    /**
     * Creates the system.
     *
     * @param splitKeys the region boundaries, as text without commas; empty for a single region
     */
    FlareDbSystem(Installation installation, List<Bytes> splitKeys) {
        this.installation = installation;
        this.splitKeys = splitKeys;
    }

    @Override
    public String name() {
        return splitKeys.isEmpty() ? "flaredb" : "flaredb-" + (splitKeys.size() + 1) + "-regions";
    }

    @Override
    public Optional<String> skipReason(int nodes) {
        return Files.isRegularFile(installation.root().resolve("cli/rdb-cli/target/flaredb.jar"))
                ? Optional.empty()
                : Optional.of("rdb-cli is not built");
    }

    @Override
    public Optional<String> version() {
        String commit = installation.commit();
        return ProgramVersion.of(
                        List.of(installation.flaredb().toString(), "--version"), environment())
                .map(version -> version + (commit == null ? "" : ", commit " + commit));
    }

    @Override
    public boolean supports(Workload workload) {
        return COORDINATION.contains(workload) || ComparedSystem.super.supports(workload);
    }

    @Override
    public List<String> start(Path directory, int nodes, ProcessGroup processes)
            throws IOException {
        List<Integer> ports = LoopbackPorts.free(nodes + 1);
        int pdPort = ports.getFirst();
        String pd = LoopbackPorts.address(pdPort);
        LoopbackPorts.awaitListening(
                pdPort,
                processes.start("pd", command("pd", directory.resolve("pd"), pd), environment()));
        for (int i = 1; i <= nodes; i++) {
            int port = ports.get(i);
            List<String> command =
                    command(
                            "server",
                            directory.resolve("server-" + i),
                            LoopbackPorts.address(port));
            command.addAll(List.of("--pd", pd, "--initial-replicas", Integer.toString(nodes)));
            if (!splitKeys.isEmpty()) {
                command.add("--initial-regions");
                command.add(splitKeys.stream().map(Bytes::utf8).collect(joining(",")));
            }
            LoopbackPorts.awaitListening(
                    port, processes.start("server-" + i, command, environment()));
        }
        return List.of(pd);
    }

    private List<String> command(String subcommand, Path data, String address) {
        return new ArrayList<>(
                List.of(
                        installation.flaredb().toString(),
                        subcommand,
                        "--data-dir",
                        data.toString(),
                        "--addr",
                        address));
    }

    private static Map<String, String> environment() {
        return Map.of(
                "FLAREDB_REBUILD",
                "no",
                "FLAREDB_JAVA_HOME",
                Installation.javaHome().toString(),
                "FLAREDB_JAVA_OPTS",
                String.join(" ", JvmFlags.HEAP));
    }

    @Override
    public List<String> client(Path directory, LoadArguments load) {
        return installation.driver("FlareDbLoad", load.toArguments());
    }
}

package io.flaredb.cli;

import com.google.common.io.MoreFiles;
import com.google.common.io.RecursiveDeleteOption;
import io.flaredb.cli.jvm.MachineResources;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.Diagnostics;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.StdoutWriter;
import io.flaredb.cli.training.TrainingCluster;
import io.flaredb.cli.training.TrainingLoad;
import io.flaredb.net.HostAndPort;
import io.flaredb.node.NodeDirectory;
import io.flaredb.node.NodeServer;
import io.flaredb.pd.PdOptions;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.server.StoreOptions;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/**
 * Implements {@code flaredb aot-train}, the training run for the JVM's ahead-of-time cache (JEP
 * 483, 514).
 *
 * <p>The build invokes it. It starts a store and runs common commands in this process, so that the
 * JVM caches the classes that they load and later commands start faster. The release archive adds
 * load on three nodes, from which the JVM records method profiles.
 */
@Command(
        name = "aot-train",
        hidden = true,
        description = "Run common commands once to train the JVM's ahead-of-time cache.")
final class AotTrainCommand implements Callable<Integer> {
    private static final ServerAddress ANY_PORT =
            ServerAddress.of(HostAndPort.parse("127.0.0.1:0"));

    private static final List<List<String>> COMMANDS =
            List.of(
                    List.of("raw", "put", "greeting", "hello"),
                    List.of("raw", "get", "greeting"),
                    List.of("-o", "json", "raw", "scan"),
                    List.of("cas", "put", "leader", "node-1", "--expect", "0"),
                    List.of("cas", "get", "leader"),
                    List.of(
                            "cas", "batch", "--put", "leader", "1", "node-2", "--check", "lock",
                            "0"),
                    List.of("-o", "json", "cas", "get", "leader"),
                    List.of("tso"),
                    List.of("status"),
                    List.of("health"),
                    List.of("region", "list"));

    @Spec private CommandSpec spec;

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Rounds of load on three nodes, for method profiles. Default: 0.")
    private int rounds;

    @Override
    public Integer call() throws IOException {
        Path directory = Files.createTempDirectory("flaredb-train");
        try {
            trainLauncher();
            train(directory.resolve("dev"));
            if (rounds > 0) {
                trainCluster(directory);
            }
        } finally {
            MoreFiles.deleteRecursively(directory, RecursiveDeleteOption.ALLOW_INSECURE);
        }
        return ExitCode.OK.number();
    }

    /** Passes no --config: the TOML parser would enlarge the cache that every command loads. */
    private void trainLauncher() {
        var _ = ServerLauncher.script(CliEnvironment.of(spec), MachineResources.current(), "node");
    }

    private void train(Path directory) {
        try (NodeServer server =
                NodeServer.startAlone(
                        new NodeDirectory(directory),
                        ANY_PORT,
                        StoreOptions.defaults(),
                        PdOptions.defaults(),
                        this::reportFailure)) {
            COMMANDS.forEach(command -> run(server.address(), command));
            TrainingLoad.runOnce(server);
        }
    }

    private void trainCluster(Path directory) throws IOException {
        try (TrainingCluster cluster = new TrainingCluster(directory, this::reportFailure)) {
            run(cluster.endpoint(), List.of("init", "--timeout", "60s"));
            try (TrainingLoad load =
                    new TrainingLoad(cluster.endpoint(), cluster.etcdAddresses())) {
                load.run(rounds);
            }
        }
    }

    private void run(HostAndPort pd, List<String> command) {
        List<String> words = new ArrayList<>(List.of("--endpoints=" + pd));
        words.addAll(command);
        CliEnvironment environment =
                new CliEnvironment(
                        InputStream.nullInputStream(),
                        new StdoutWriter(OutputStream.nullOutputStream()),
                        CliEnvironment.of(spec).err(),
                        CliEnvironment.of(spec).log(),
                        Map.of());
        int code = Main.run(environment, words.toArray(String[]::new));
        if (code != ExitCode.OK.number()) {
            throw new CommandException(
                    ExitCode.FAILED, String.join(" ", command) + ": exit code " + code);
        }
    }

    /** Reports a fatal server error. The command that depends on the server then fails. */
    private void reportFailure(Throwable reason) {
        Diagnostics.print(CliEnvironment.of(spec).err(), "fatal error: " + reason.getMessage());
    }
}

package io.flaredb.cli.dev;

import io.flaredb.cli.command.Waits;
import io.flaredb.cli.config.ConfigKey;
import io.flaredb.cli.config.Configuration;
import io.flaredb.cli.daemon.ParentProcessMonitor;
import io.flaredb.cli.dev.ChildProcess.Ready;
import io.flaredb.cli.node.NodeCommand;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.Table;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.address.ServerAddress;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;

/**
 * The processes of {@code flaredb dev --nodes N}: one for each node. Each uses the JVM, class path
 * and JVM flags of this process, and exits when this process does.
 *
 * <p>Not thread-safe. Methods that wait throw {@link CancellationException} if the thread is
 * interrupted.
 */
final class DevCluster implements AutoCloseable {
    /** A string, because a class literal would make the packages cyclic. */
    private static final String MAIN_CLASS = "io.flaredb.cli.Main";

    /** The flags of JMX and of the debugger, whose ports this process has taken. */
    private static final Pattern OPENS_PORT =
            Pattern.compile("(-Dcom\\.sun\\.management\\.|-agentlib:jdwp|-Xrunjdwp).*");

    private final CliEnvironment environment;
    private final List<ChildProcess> nodes = new ArrayList<>();

    DevCluster(CliEnvironment environment) {
        this.environment = environment;
    }

    /** Starts the next node without waiting for it. */
    void startNode(ServerAddress address, Path dataDir, List<String> arguments) {
        List<String> command = javaCommand();
        command.add("node");
        command.add(ParentProcessMonitor.OPTION);
        command.add("--listen-addr=" + address.listen());
        command.add("--advertise-addr=" + address.advertised());
        command.add("--data-dir=" + dataDir);
        command.addAll(arguments);
        ProcessBuilder builder = new ProcessBuilder(command);
        // The JVM flags on the command line already include these.
        builder.environment()
                .keySet()
                .removeAll(List.of("JDK_JAVA_OPTIONS", "JAVA_TOOL_OPTIONS", "_JAVA_OPTIONS"));
        // The arguments include the settings that apply to the node.
        builder.environment().remove(Configuration.VARIABLE);
        ConfigKey.of(new CommandLine(NodeCommand.class).getCommandSpec())
                .forEach(key -> builder.environment().remove(key.variable()));
        try {
            nodes.add(
                    new ChildProcess(
                            "node-" + (nodes.size() + 1),
                            dataDir,
                            builder.start(),
                            environment.err()));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static List<String> javaCommand() {
        String java =
                ProcessHandle.current()
                        .info()
                        .command()
                        .orElseGet(() ->
                                Path.of(System.getProperty("java.home"), "bin", "java").toString());
        List<String> command = new ArrayList<>();
        command.add(java);
        command.addAll(ManagementFactory.getRuntimeMXBean().getInputArguments());
        command.removeIf(OPENS_PORT.asMatchPredicate());
        command.add("-cp");
        command.add(System.getProperty("java.class.path"));
        command.add(MAIN_CLASS);
        return command;
    }

    /**
     * Runs {@code init} on another thread, and waits until it has returned and all nodes are ready.
     *
     * @throws CommandException with the exit code of the first node that fails to start
     */
    void awaitNodes(Runnable init) {
        CompletableFuture<Void> all = new CompletableFuture<>();
        ExecutorService initThread = Executors.newVirtualThreadPerTaskExecutor();
        List<CompletableFuture<?>> steps = new ArrayList<>();
        nodes.forEach(node -> steps.add(node.ready()));
        steps.add(CompletableFuture.runAsync(init, initThread));
        for (CompletableFuture<?> step : steps) {
            step.exceptionally(failure -> {
                all.completeExceptionally(failure);
                return null;
            });
        }
        CompletableFuture.allOf(steps.toArray(CompletableFuture[]::new))
                .thenRun(() -> all.complete(null));
        try {
            Waits.await(all);
        } catch (InterruptedException e) {
            // The interrupt flag stays cleared, so that the caller can wait for the processes.
            throw new CancellationException("interrupted while the processes were starting");
        } finally {
            initThread.shutdownNow();
        }
    }

    /** Returns a future that completes when all processes have exited. */
    CompletableFuture<Void> exited() {
        return Futures.forEach(nodes, ChildProcess::exited);
    }

    /** Returns a table of all processes. */
    Table<ChildProcess> table() {
        return new Table<>(nodes)
                .column("NODE", node -> node.name)
                .column("STORE", node -> node.ready().join().storeId())
                .column("ADDRESS", node -> node.ready().join().address())
                .column("PID", ChildProcess::pid)
                .column("DATA", node -> node.dataDir);
    }

    /** Returns the addresses and the cluster ID in the format of the ready line. */
    String readyLineFields() {
        Ready first = nodes.getFirst().ready().join();
        String etcd = first.etcd() == null ? "" : " etcd " + joined(Ready::etcd);
        return "endpoints " + joined(Ready::address) + " cluster " + first.clusterId() + etcd;
    }

    /** Returns the HTTP addresses of the nodes, separated by commas. */
    String httpAddresses() {
        return joined(Ready::http);
    }

    private String joined(Function<Ready, @Nullable String> field) {
        return nodes.stream()
                .map(node -> field.apply(node.ready().join()))
                .collect(Collectors.joining(","));
    }

    /** Stops all processes and waits for them. */
    @Override
    public void close() {
        nodes.forEach(ChildProcess::requestStop);
        nodes.forEach(ChildProcess::awaitStopped);
    }
}

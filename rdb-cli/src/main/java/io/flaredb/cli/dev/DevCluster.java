package io.flaredb.cli.dev;

import io.flaredb.cli.daemon.ParentProcessMonitor;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Table;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.rpc.HostAndPort;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.slf4j.LoggerFactory;

/**
 * The processes of {@code flaredb dev --nodes N}: a placement driver and its stores. Each uses the
 * JVM, class path and JVM flags of this process, and exits when this process does.
 *
 * <p>Not thread-safe. Methods that wait throw {@link CancellationException} if the thread is
 * interrupted.
 */
final class DevCluster implements AutoCloseable {
    /** A string, because a class literal would make the packages cyclic. */
    private static final String MAIN_CLASS = "io.flaredb.cli.Main";

    private static final Pattern CLUSTER = Pattern.compile(" cluster (\\d+) ");

    private static final Duration REGISTRATION_TIMEOUT = Duration.ofSeconds(20);
    private static final long POLL_INTERVAL_NANOS = 20_000_000;

    private final CliEnvironment environment;
    private final List<String> commonArguments;
    private final List<ChildProcess> stores = new ArrayList<>();
    private final ChildProcess pd;

    /**
     * Starts the placement driver and waits until it is ready.
     *
     * @param commonArguments the arguments for the placement driver and every store
     * @throws CommandException with the placement driver's exit code if it fails to start
     */
    DevCluster(
            CliEnvironment environment,
            HostAndPort address,
            Path dataDir,
            List<String> pdArguments,
            List<String> commonArguments) {
        this.environment = environment;
        this.commonArguments = commonArguments;
        pd = start("pd", "pd", address, dataDir, pdArguments);
        try {
            awaitReady(pd.ready());
        } catch (RuntimeException e) {
            close();
            throw e;
        }
    }

    /**
     * Starts a store and waits until it has registered with PD, or until any store exits.
     *
     * <p>PD assigns IDs in registration order, so waiting ensures that store n of a new cluster
     * uses the directory store-n.
     */
    void startStore(HostAndPort address, Path dataDir, List<String> arguments) {
        List<String> all = new ArrayList<>(arguments);
        all.add("--pd=" + pd.address());
        ChildProcess store = start("store-" + (stores.size() + 1), "server", address, dataDir, all);
        stores.add(store);
        try (FlareDb db = FlareDb.connect(pd.address().toString())) {
            long deadlineNanos = System.nanoTime() + REGISTRATION_TIMEOUT.toNanos();
            while (stores.stream().noneMatch(each -> each.exited().isDone())
                    && System.nanoTime() - deadlineNanos < 0
                    && db.cluster().stores().size() < stores.size()) {
                LockSupport.parkNanos(POLL_INTERVAL_NANOS);
            }
        } catch (FlareDbException e) {
            // awaitStores reports the failure of PD or the store.
            LoggerFactory.getLogger(DevCluster.class).debug("not waiting for {}", store, e);
        }
        if (Thread.interrupted()) {
            throw interrupted();
        }
    }

    private ChildProcess start(
            String name, String role, HostAndPort address, Path dataDir, List<String> arguments) {
        List<String> command = javaCommand();
        command.add(role);
        command.add(ParentProcessMonitor.OPTION);
        command.add("--addr=" + address);
        command.add("--data-dir=" + dataDir);
        command.addAll(commonArguments);
        command.addAll(arguments);
        ProcessBuilder builder = new ProcessBuilder(command);
        // The JVM flags on the command line already include these.
        builder.environment().keySet().removeAll(List.of("JDK_JAVA_OPTIONS", "JAVA_TOOL_OPTIONS"));
        try {
            return new ChildProcess(name, role, dataDir, builder.start(), environment.err());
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
        command.add("-cp");
        command.add(System.getProperty("java.class.path"));
        command.add(MAIN_CLASS);
        return command;
    }

    /**
     * Waits until all stores are ready.
     *
     * @throws CommandException with the store's exit code if one fails to start
     */
    void awaitStores() {
        CompletableFuture<Void> all = new CompletableFuture<>();
        List<CompletableFuture<String>> ready = stores.stream().map(ChildProcess::ready).toList();
        ready.forEach(each -> each.exceptionally(failure -> failed(all, failure)));
        pd.exited()
                .thenRun(() ->
                        failed(
                                all,
                                new CommandException(
                                        ExitCode.FAILED,
                                        "pd: exited before the stores were ready")));
        CompletableFuture.allOf(ready.toArray(CompletableFuture[]::new))
                .thenRun(() -> all.complete(null));
        awaitReady(all);
    }

    private static String failed(CompletableFuture<Void> all, Throwable failure) {
        all.completeExceptionally(failure);
        return "";
    }

    private static void awaitReady(CompletableFuture<?> ready) {
        try {
            ready.get();
        } catch (ExecutionException e) {
            throw e.getCause() instanceof CommandException failure
                    ? failure
                    : new CompletionException(e.getCause());
        } catch (InterruptedException e) {
            throw interrupted();
        }
    }

    /** The interrupt flag stays cleared, so that the caller can wait for the processes to stop. */
    private static CancellationException interrupted() {
        return new CancellationException("interrupted while the processes were starting");
    }

    /** Returns a future that completes when all processes have exited. */
    CompletableFuture<Void> exited() {
        List<CompletableFuture<?>> all = new ArrayList<>();
        all.add(pd.exited());
        stores.forEach(store -> all.add(store.exited()));
        return CompletableFuture.allOf(all.toArray(CompletableFuture[]::new));
    }

    /** Returns the lines of a table of all processes. */
    List<String> table() {
        Table table = new Table("ROLE", "STORE", "ADDRESS", "PID", "DATA");
        table.add(pd.row());
        stores.forEach(store -> table.add(store.row()));
        return table.lines();
    }

    /** Returns the addresses and the cluster ID in the format of the ready line. */
    String readyLineFields() {
        Matcher cluster = CLUSTER.matcher(pd.ready().join());
        if (!cluster.find()) {
            throw new IllegalStateException("not PD's ready line: " + pd.ready().join());
        }
        return "pd "
                + pd.address()
                + " stores "
                + stores.stream().map(ChildProcess::address).collect(Collectors.joining(","))
                + " cluster "
                + cluster.group(1);
    }

    /** Stops all processes and waits for them. The stores stop first, because they need PD. */
    @Override
    public void close() {
        pd.expectExit(); // a signal to the process group may reach PD first
        stores.forEach(ChildProcess::requestStop);
        stores.forEach(ChildProcess::awaitStopped);
        pd.requestStop();
        pd.awaitStopped();
    }
}

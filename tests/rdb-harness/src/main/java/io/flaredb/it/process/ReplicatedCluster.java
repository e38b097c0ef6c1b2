package io.flaredb.it.process;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.storage.FailPoint;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A cluster of one PD process and several server processes, which keep their addresses across
 * restarts. Servers are indexed from 0. The replication factor equals the initial number of
 * servers.
 *
 * <p>This class is not thread-safe.
 */
public final class ReplicatedCluster implements AutoCloseable {
    private final Path directory;
    private final List<String> arguments = new ArrayList<>(); // common to all servers
    private final String pdAddress;
    private final NodeSpec pdSpec;
    private FlareProcess pd;
    private final List<Server> servers = new ArrayList<>();
    private final List<FlareDb> clients = new ArrayList<>();

    /** A server, which may be running or stopped. */
    private static final class Server {
        private final NodeSpec spec;
        private @Nullable FlareProcess process;
        private long storeId;

        Server(NodeSpec spec) {
            this.spec = spec;
        }

        FlareProcess running() {
            FlareProcess running = process;
            if (running == null) {
                throw new IllegalStateException("the server at " + spec + " is not running");
            }
            return running;
        }
    }

    /**
     * Starts the PD and the servers on loopback addresses and waits until all are ready.
     *
     * @param directory the parent of the data directories
     * @param options additional command-line options for every server
     */
    public ReplicatedCluster(Path directory, int servers, String... options) {
        this(
                directory,
                NodeSpec.local(directory.resolve("pd")),
                localSpecs(directory, servers),
                options);
    }

    /**
     * Starts the PD and the servers with the given settings and waits until all are ready.
     *
     * @param directory the parent of the data directories of servers that are added later
     * @param options additional command-line options for every server
     */
    public ReplicatedCluster(
            Path directory, NodeSpec pd, List<NodeSpec> servers, String... options) {
        this.directory = directory;
        this.pdSpec = pd;
        this.pdAddress = pd.address();
        this.arguments.addAll(
                List.of(
                        "server",
                        "--initial-replicas=" + servers.size(),
                        "--block-cache-size=32MiB",
                        "--endpoints",
                        pdAddress));
        this.arguments.addAll(List.of(options));
        this.pd = pd.start(List.of("pd"));
        try {
            this.pd.awaitReady();
            servers.forEach(spec -> this.servers.add(new Server(spec)));
            startAll();
        } catch (RuntimeException | Error e) {
            close();
            throw e;
        }
    }

    private static List<NodeSpec> localSpecs(Path directory, int servers) {
        return IntStream.range(0, servers)
                .mapToObj(i -> NodeSpec.local(directory.resolve("server-" + i)))
                .toList();
    }

    /** Kills the PD with SIGKILL, restarts it and waits until it is ready. */
    public void restartPd() {
        pd.kill();
        pd = pdSpec.start(List.of("pd"));
        pd.awaitReady();
    }

    /** Starts all stopped servers concurrently and waits until they are ready. */
    public void startAll() {
        List<Server> starting = servers.stream().filter(each -> each.process == null).toList();
        starting.forEach(this::launch);
        starting.forEach(ReplicatedCluster::awaitReady);
    }

    /** Starts a server and waits until it is ready. */
    public void start(int index) {
        launch(servers.get(index));
        awaitReady(servers.get(index));
    }

    /** Starts a server. Returns empty once it is ready, or its result if it exits first. */
    public Optional<ProcessResult> tryStart(int index) {
        Server server = servers.get(index);
        launch(server);
        if (server.running().awaitReadyOrExit()) {
            awaitReady(server);
            return Optional.empty();
        }
        return Optional.of(awaitExit(index));
    }

    /**
     * Starts a server that crashes when it reaches {@code point} for the {@code occurrence}th time,
     * and waits until it is ready or has exited. Call {@link #awaitCrash} afterwards.
     */
    public void startArmed(int index, FailPoint point, int occurrence) {
        Server server = servers.get(index);
        server.process = server.spec.with(armed(point, occurrence)).start(arguments);
        if (server.running().awaitReadyOrExit()) {
            awaitReady(server);
        }
    }

    private static Map<String, String> armed(FailPoint point, int occurrence) {
        return Map.of(NodeSpec.JAVA_OPTS, "-D" + FailPoint.PROPERTY + "=" + point.at(occurrence));
    }

    /**
     * Waits for a server to exit at its crash point.
     *
     * @throws AssertionError if it exits for another reason
     */
    public void awaitCrash(int index) {
        ProcessResult finished = awaitExit(index);
        if (finished.exitCode() != FailPoint.EXIT_CODE) {
            throw new AssertionError(
                    "the server exited without reaching a crash point: " + finished);
        }
    }

    /** Waits for a server to exit on its own. */
    public ProcessResult awaitExit(int index) {
        ProcessResult finished = servers.get(index).running().awaitExit();
        servers.get(index).process = null;
        return finished;
    }

    /** Returns whether the server's process is alive. */
    public boolean isAlive(int index) {
        FlareProcess process = servers.get(index).process;
        return process != null && process.isAlive();
    }

    private void launch(Server server) {
        server.process = server.spec.start(arguments);
    }

    private static void awaitReady(Server server) {
        server.storeId = Long.parseUnsignedLong(server.running().awaitReady().after("store"));
    }

    /** Starts an additional server with an empty data directory and returns its index. */
    public int add() {
        servers.add(new Server(NodeSpec.local(directory.resolve("server-" + servers.size()))));
        start(servers.size() - 1);
        return servers.size() - 1;
    }

    /** Kills a server with SIGKILL. */
    public void kill(int index) {
        servers.get(index).running().kill();
        servers.get(index).process = null;
    }

    /** Kills all servers with SIGKILL in quick succession. */
    public void killAll() {
        for (int i = 0; i < servers.size(); i++) {
            kill(i);
        }
    }

    /** Sends SIGTERM to a server and waits for it to exit. */
    public ProcessResult stop(int index) {
        ProcessResult finished = servers.get(index).running().terminate();
        servers.get(index).process = null;
        return finished;
    }

    /** Deletes the data directory of a stopped server. */
    public void wipe(int index) {
        try (Stream<Path> files = Files.walk(data(index))) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns the data directory of a server. */
    public Path data(int index) {
        return servers.get(index).spec.data();
    }

    /** Returns the store ID from the server's most recent ready line. */
    public long storeId(int index) {
        return servers.get(index).storeId;
    }

    /** Returns the index of the server with the given store ID. */
    public int server(long storeId) {
        for (int i = 0; i < servers.size(); i++) {
            if (servers.get(i).storeId == storeId) {
                return i;
            }
        }
        throw new IllegalStateException("no server has store ID " + Long.toUnsignedString(storeId));
    }

    public int size() {
        return servers.size();
    }

    /** Returns the standard error of a running server. */
    public String log(int index) {
        return servers.get(index).running().stderr();
    }

    public Cli cli() {
        return new Cli(pdAddress);
    }

    /** Creates a client that is closed when the cluster is closed. */
    public FlareDb client(Duration timeout) {
        FlareDb client = FlareDb.connect(pdAddress, FlareDbOptions.defaults().withTimeout(timeout));
        clients.add(client);
        return client;
    }

    /** Pauses all schedulers, so that a test can place replicas and leaders by hand. */
    public void pauseSchedulers() {
        try (FlareDb db =
                FlareDb.connect(
                        pdAddress, FlareDbOptions.defaults().withTimeout(FlareProcess.DEADLINE))) {
            db.cluster()
                    .schedulers()
                    .forEach(scheduler -> db.cluster().pauseScheduler(scheduler.name()));
        }
    }

    /** Returns the output of all processes, for use in failure messages. */
    @Override
    public String toString() {
        StringBuilder text = new StringBuilder("PD: ").append(pd);
        servers.forEach(each -> text.append('\n').append(each.process));
        return text.toString();
    }

    @Override
    public void close() {
        clients.forEach(FlareDb::close);
        for (Server server : servers) {
            if (server.process != null) {
                server.process.close();
            }
        }
        pd.close();
    }
}

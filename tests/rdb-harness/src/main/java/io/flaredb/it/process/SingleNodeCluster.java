package io.flaredb.it.process;

import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.testlog.PortAllocator;
import java.nio.file.Path;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * A cluster of one PD process and one store process. Both keep their addresses across restarts.
 *
 * <p>This class is not thread-safe.
 */
public final class SingleNodeCluster implements AutoCloseable {
    private final String pdAddress = PortAllocator.address();
    private final String serverAddress = PortAllocator.address();
    private final Path pdData;
    private final Path serverData;
    private final Map<String, String> environment;
    private @Nullable FlareProcess pd;
    private @Nullable FlareProcess server;

    /**
     * Creates a cluster without starting it.
     *
     * @param directory the parent of both data directories
     * @param environment additional environment variables for both processes
     */
    public SingleNodeCluster(Path directory, Map<String, String> environment) {
        this(directory.resolve("pd"), directory.resolve("server"), environment);
    }

    public SingleNodeCluster(Path pdData, Path serverData, Map<String, String> environment) {
        this.pdData = pdData;
        this.serverData = serverData;
        this.environment = environment;
    }

    /** Creates and starts a cluster. */
    public static SingleNodeCluster started(Path directory) {
        return new SingleNodeCluster(directory, Map.of()).start();
    }

    /**
     * Starts the PD and the store concurrently, unless already running, and waits until both are
     * ready.
     */
    public SingleNodeCluster start() {
        launch(environment);
        pd().awaitReady();
        server().awaitReady();
        return this;
    }

    /**
     * Starts both processes with a different environment, such as one that crashes them during
     * startup. Waits until they are ready or have exited, then kills them.
     */
    public void startAndKill(Map<String, String> otherEnvironment) {
        launch(otherEnvironment);
        // The store cannot finish starting without the PD.
        if (pd().awaitReadyOrExit()) {
            server().awaitReadyOrExit();
        }
        killPd();
        killServer();
    }

    private void launch(Map<String, String> environment) {
        if (pd == null) {
            pd = launch(environment, "pd", "--data-dir", pdData.toString(), "--addr", pdAddress);
        }
        if (server == null) {
            server =
                    launch(
                            environment,
                            "server",
                            "--data-dir",
                            serverData.toString(),
                            "--addr",
                            serverAddress,
                            "--endpoints",
                            pdAddress);
        }
    }

    private static FlareProcess launch(Map<String, String> environment, String... arguments) {
        return FlareProcess.start(Installation.flaredb(arguments), environment);
    }

    /** Kills the PD with SIGKILL. */
    public void killPd() {
        pd().kill();
        pd = null;
    }

    /** Kills the store with SIGKILL. */
    public void killServer() {
        server().kill();
        server = null;
    }

    /** Starts the store. Returns true once it is ready, or false if it exits first. */
    public boolean tryStartServer() {
        launch(environment);
        return server().awaitReadyOrExit();
    }

    /** Waits for the store to exit on its own. */
    public ProcessResult awaitServerExit() {
        ProcessResult finished = server().awaitExit();
        server = null;
        return finished;
    }

    /** Sends SIGTERM to the PD and waits for it to exit. */
    public ProcessResult terminatePd() {
        ProcessResult finished = pd().terminate();
        pd = null;
        return finished;
    }

    /** Sends SIGTERM to the store and waits for it to exit. */
    public ProcessResult terminateServer() {
        ProcessResult finished = server().terminate();
        server = null;
        return finished;
    }

    public FlareProcess pd() {
        return running(pd, "pd");
    }

    public FlareProcess server() {
        return running(server, "server");
    }

    private static FlareProcess running(@Nullable FlareProcess process, String name) {
        if (process == null) {
            throw new IllegalStateException("the " + name + " is not running");
        }
        return process;
    }

    public Path pdData() {
        return pdData;
    }

    public Path serverData() {
        return serverData;
    }

    public String pdAddress() {
        return pdAddress;
    }

    public String serverAddress() {
        return serverAddress;
    }

    public Cli cli() {
        return new Cli(pdAddress);
    }

    @Override
    public void close() {
        if (server != null) {
            server.close();
        }
        if (pd != null) {
            pd.close();
        }
    }
}

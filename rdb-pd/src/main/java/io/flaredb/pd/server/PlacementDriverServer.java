package io.flaredb.pd.server;

import io.flaredb.pd.PdOptions;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.rpc.EventLoops;
import io.flaredb.rpc.HostAndPort;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.ServerEnvironment;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;

/** Serves a {@link PlacementDriver} over gRPC. Thread-safe. */
public final class PlacementDriverServer implements AutoCloseable {
    private static final Duration GRACE = Duration.ofSeconds(5);

    private final PlacementDriver driver;
    private final PlacementDriverService service;
    private final RpcServer rpc;

    private PlacementDriverServer(
            PlacementDriver driver, PlacementDriverService service, RpcServer rpc) {
        this.driver = driver;
        this.service = service;
        this.rpc = rpc;
    }

    /**
     * Opens the data directory and starts the server. It is ready for requests when this method
     * returns.
     *
     * @param address the listen address; port 0 selects a free port
     * @param onFatal see {@link PlacementDriver#open}
     * @throws io.flaredb.storage.StorageException if the data directory cannot be opened
     * @throws io.flaredb.rpc.CannotListenException if the address cannot be bound
     */
    public static PlacementDriverServer start(
            HostAndPort address,
            Path dataDir,
            ServerEnvironment environment,
            Consumer<Throwable> onFatal) {
        return start(address, dataDir, PdOptions.defaults(), environment, onFatal);
    }

    /**
     * Like {@link #start(HostAndPort, Path, ServerEnvironment, Consumer)}, with explicit options.
     */
    public static PlacementDriverServer start(
            HostAndPort address,
            Path dataDir,
            PdOptions options,
            ServerEnvironment environment,
            Consumer<Throwable> onFatal) {
        PlacementDriver driver = PlacementDriver.open(dataDir, options, environment, onFatal);
        PlacementDriverService service = new PlacementDriverService(driver);
        try {
            RpcServer rpc =
                    RpcServer.start(
                            address, environment, List.of(service), GRACE, new EventLoops());
            rpc.becomeReady();
            return new PlacementDriverServer(driver, service, rpc);
        } catch (RuntimeException e) {
            service.finish(GRACE);
            driver.close();
            throw e;
        }
    }

    /** Returns the listen address with the port that was actually bound. */
    public HostAndPort address() {
        return rpc.address();
    }

    /** Returns the cluster ID, which is never 0. */
    public long clusterId() {
        return driver.clusterId();
    }

    /** Returns whether any store is registered. */
    public boolean hasStores() {
        return !driver.stores().isEmpty();
    }

    /**
     * Stops accepting requests, closes the timestamp streams, waits a few seconds for in-flight
     * requests, and closes the data directory. Idempotent.
     */
    @Override
    public void close() {
        rpc.stopAccepting();
        service.finish(GRACE);
        rpc.close();
        driver.close();
    }
}

package io.flaredb.cluster;

import static org.awaitility.Awaitility.await;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.testlog.PortAllocator;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/** A real placement driver and a real store in this process, reached over gRPC. */
public final class LocalCluster implements AutoCloseable {
    public static final StoreOptions DEFAULTS = StoreOptions.defaults();

    /** A timeout that a busy machine does not reach. */
    public static final FlareDbOptions CLIENT_OPTIONS =
            FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(60));

    private final Path dataDir;
    private final StoreOptions options;
    private PlacementDriverServer placement;
    private StoreServer store;

    private LocalCluster(Path dataDir, StoreOptions options) {
        this.dataDir = dataDir;
        this.options = options;
        this.placement = startPlacement(newAddress());
        this.store = startStore(newAddress());
    }

    /** Starts both servers on free ports, with the directory layout of {@code flaredb dev}. */
    public static LocalCluster start(Path dataDir) {
        return start(dataDir, DEFAULTS);
    }

    public static LocalCluster start(Path dataDir, StoreOptions options) {
        return new LocalCluster(dataDir, options);
    }

    /** Merges all regions into the first. */
    public static void mergeAll(FlareDb db) {
        List<RegionInfo> regions = db.cluster().regions();
        regions.stream().skip(1).forEach(each -> merge(db, each.id(), regions.getFirst().id()));
    }

    /**
     * Merges two regions. A store aborts a merge without effect if a pause would keep the source
     * frozen for too long. Only that rejection is retried.
     */
    public static long merge(FlareDb db, long oneId, long otherId) {
        return await().pollInSameThread()
                .dontCatchUncaughtExceptions()
                .pollDelay(Duration.ZERO)
                .ignoreExceptionsMatching(e ->
                        e instanceof RequestRejectedException
                                && String.valueOf(e.getMessage())
                                        .endsWith("a replica did not respond within 2 s"))
                .until(() -> db.cluster().mergeRegions(oneId, otherId), _ -> true);
    }

    private PlacementDriverServer startPlacement(HostAndPort address) {
        return PlacementDriverServer.start(
                address, dataDir.resolve("pd"), PdOptions.defaults(), failure -> {});
    }

    /** Starts a further store, which the caller closes. */
    public StoreServer addStore() {
        return startStore("second-store", newAddress());
    }

    private StoreServer startStore(HostAndPort address) {
        return startStore("store", address);
    }

    private StoreServer startStore(String directory, HostAndPort address) {
        return StoreServer.start(
                dataDir.resolve(directory),
                address,
                List.of(placement.address()),
                options,
                failure -> {
                    throw new AssertionError(failure);
                });
    }

    public StoreServer store() {
        return store;
    }

    public String placementAddress() {
        return placement.address().toString();
    }

    public String storeAddress() {
        return store.address().toString();
    }

    public void stopPlacement() {
        placement.close();
    }

    /** Stops both and starts them again at the same addresses. */
    public void restart(Runnable whileDown) {
        HostAndPort placementAddress = placement.address();
        HostAndPort storeAddress = store.address();
        close();
        try {
            whileDown.run();
        } finally { // later tests may share this cluster
            placement = startPlacement(placementAddress);
            store = startStore(storeAddress);
        }
    }

    @Override
    public void close() {
        store.close();
        placement.close();
    }

    /** Returns an address at which a server can restart. */
    public static HostAndPort newAddress() {
        return HostAndPort.parse(PortAllocator.address());
    }
}

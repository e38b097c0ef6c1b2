package io.flaredb.node;

import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.datadir.DataDirectory;
import java.util.List;
import java.util.function.Consumer;

/**
 * A complete cluster in one process: a placement driver (PD) and one store, each on its own port.
 */
public final class DevServer implements AutoCloseable {
    private final PlacementDriverServer pd;
    private final StoreServer store;

    /**
     * Starts both servers, and returns when they are ready.
     *
     * @param onFatal receives an error after which the process must stop
     * @throws DataDirectoryUnusableException if the PD has a store whose directory is missing. A
     *     new store would not own the regions, so no key would be reachable.
     */
    public DevServer(
            NodeDirectory directory,
            ServerAddress pdAddress,
            ServerAddress storeAddress,
            StoreOptions storeOptions,
            PdOptions pdOptions,
            Consumer<Throwable> onFatal) {
        pd = PlacementDriverServer.start(pdAddress, directory.pd(), pdOptions, onFatal);
        try {
            if (pd.hasStores() && !DataDirectory.isDataDirectory(directory.store())) {
                throw directory.unusable(
                        "has no \"store\" subdirectory, but its PD has a registered store; restore the subdirectory, or use another --data-dir");
            }
            store =
                    StoreServer.start(
                            directory.store(),
                            storeAddress,
                            List.of(pd.addresses().local()),
                            storeOptions.withAllowDataLoss(
                                    true), // no other replica could restore the data
                            onFatal);
        } catch (RuntimeException | Error e) {
            pd.close();
            throw e;
        }
    }

    public HostAndPort pdAddress() {
        return pd.address();
    }

    public HostAndPort storeAddress() {
        return store.address();
    }

    /** Returns the store, through which other ports of the process send their requests. */
    public StoreServer store() {
        return store;
    }

    public long clusterId() {
        return pd.clusterId();
    }

    @Override
    public void close() {
        store.close(); // requests in flight may still need the PD
        pd.close();
    }
}

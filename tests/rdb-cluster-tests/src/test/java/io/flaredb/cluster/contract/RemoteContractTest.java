package io.flaredb.cluster.contract;

import io.flaredb.client.FlareDb;
import io.flaredb.cluster.LocalCluster;
import java.nio.file.Path;
import java.util.function.Consumer;

/** Runs the API contract over gRPC. */
@SuppressWarnings("NullAway.Init") // start sets the fields
class RemoteContractTest extends LifecycleContract {
    private Path dataDir;
    private LocalCluster cluster;
    private FlareDb db;

    @Override
    void start(Path dataDir) {
        this.dataDir = dataDir;
        cluster = LocalCluster.start(dataDir);
        db = FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS);
    }

    @Override
    void stop() {
        db.close();
        cluster.close();
    }

    @Override
    FlareDb db() {
        return db;
    }

    @Override
    void restart(Consumer<Path> whileDown) { // keeps the same client
        cluster.restart(() -> whileDown.accept(dataDir.resolve("store")));
    }

    @Override
    void reopen() {
        db = FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS);
    }
}

package io.flaredb.embedded;

import io.flaredb.client.FlareDb;
import java.nio.file.Path;

/** Runs the watch contract over gRPC. */
@SuppressWarnings("NullAway.Init")
class RemoteWatchTest extends WatchContract {
    private LocalCluster cluster;

    @Override
    void create(Path dataDir) {
        cluster = LocalCluster.start(dataDir, STORE_OPTIONS);
    }

    @Override
    FlareDb open() {
        return FlareDb.connect(cluster.placementAddress(), FlareDbContract.OPTIONS);
    }

    @Override
    void stopServers() {
        cluster.close();
    }
}

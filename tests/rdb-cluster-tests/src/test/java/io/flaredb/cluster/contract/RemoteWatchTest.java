package io.flaredb.cluster.contract;

import io.flaredb.client.FlareDb;
import io.flaredb.cluster.LocalCluster;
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
        return FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS);
    }

    @Override
    void stopServers() {
        cluster.close();
    }
}

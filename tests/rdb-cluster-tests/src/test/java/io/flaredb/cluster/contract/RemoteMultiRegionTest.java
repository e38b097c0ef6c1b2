package io.flaredb.cluster.contract;

import io.flaredb.client.FlareDb;
import io.flaredb.cluster.LocalCluster;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** Runs the multi-region contract over gRPC. */
class RemoteMultiRegionTest extends MultiRegionContract {
    private @Nullable LocalCluster cluster;

    @Override
    FlareDb open(Path dataDir) {
        cluster = LocalCluster.start(dataDir, STORE_OPTIONS);
        return FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS);
    }

    @Override
    void stopServers() {
        if (cluster != null) {
            cluster.close();
        }
    }
}

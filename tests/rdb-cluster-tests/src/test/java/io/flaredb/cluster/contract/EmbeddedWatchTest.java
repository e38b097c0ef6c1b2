package io.flaredb.cluster.contract;

import io.flaredb.client.FlareDb;
import io.flaredb.cluster.LocalCluster;
import java.nio.file.Path;

/** Runs the watch contract against an embedded store. */
@SuppressWarnings("NullAway.Init")
class EmbeddedWatchTest extends WatchContract {
    private Path directory;

    @Override
    void create(Path dataDir) {
        directory = dataDir;
        LocalCluster.start(dataDir, STORE_OPTIONS).close(); // bootstraps several regions
    }

    @Override
    FlareDb open() {
        return FlareDb.openEmbedded(directory, LocalCluster.CLIENT_OPTIONS);
    }
}

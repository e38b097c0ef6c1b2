package io.flaredb.cluster.contract;

import io.flaredb.client.FlareDb;
import io.flaredb.cluster.LocalCluster;
import java.nio.file.Path;

/** Runs the multi-region contract against an embedded store. */
class EmbeddedMultiRegionTest extends MultiRegionContract {
    @Override
    FlareDb open(Path dataDir) {
        LocalCluster.start(dataDir, STORE_OPTIONS)
                .close(); // only a server can bootstrap several regions
        return FlareDb.openEmbedded(dataDir, LocalCluster.CLIENT_OPTIONS);
    }
}

package io.flaredb.cluster.contract;

import io.flaredb.client.FlareDb;
import io.flaredb.cluster.LocalCluster;
import java.nio.file.Path;

/** Runs the contract of TTLs and leases against an embedded store. */
class EmbeddedExpiryTest extends ExpiryContract {
    @Override
    FlareDb open(Path dataDir) {
        LocalCluster.start(dataDir, STORE_OPTIONS)
                .close(); // only a server can bootstrap several regions
        return FlareDb.openEmbedded(dataDir, LocalCluster.CLIENT_OPTIONS);
    }
}

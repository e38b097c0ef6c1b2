package io.flaredb.cluster.contract;

import io.flaredb.client.FlareDb;
import io.flaredb.cluster.LocalCluster;
import java.nio.file.Path;

/** Runs the transaction contract against an embedded store. */
class EmbeddedTransactionTest extends TransactionContract {
    @Override
    FlareDb open(LocalCluster cluster, Path dataDir) {
        cluster.close();
        return FlareDb.openEmbedded(dataDir, LocalCluster.CLIENT_OPTIONS);
    }
}

package io.flaredb.embedded;

import io.flaredb.client.FlareDb;
import java.nio.file.Path;

/** Runs the transaction contract over gRPC. */
class RemoteTransactionTest extends TransactionContract {
    @Override
    FlareDb open(LocalCluster cluster, Path dataDir) {
        return FlareDb.connect(cluster.placementAddress(), FlareDbContract.OPTIONS);
    }
}

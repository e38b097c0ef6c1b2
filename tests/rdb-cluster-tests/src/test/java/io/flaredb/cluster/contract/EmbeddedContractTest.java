package io.flaredb.cluster.contract;

import io.flaredb.client.FlareDb;
import io.flaredb.cluster.LocalCluster;
import java.nio.file.Path;
import java.util.function.Consumer;

/** Runs the API contract against an embedded store. */
@SuppressWarnings("NullAway.Init") // start sets the fields
class EmbeddedContractTest extends LifecycleContract {
    private Path dataDir;
    private FlareDb db;

    @Override
    void start(Path dataDir) {
        this.dataDir = dataDir;
        reopen();
    }

    @Override
    void stop() {
        db.close();
    }

    @Override
    FlareDb db() {
        return db;
    }

    @Override
    void restart(Consumer<Path> whileDown) {
        stop();
        whileDown.accept(dataDir.resolve("store"));
        reopen();
    }

    @Override
    void reopen() {
        db = FlareDb.openEmbedded(dataDir, LocalCluster.CLIENT_OPTIONS);
    }
}

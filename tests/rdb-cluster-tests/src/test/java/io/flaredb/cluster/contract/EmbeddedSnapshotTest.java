package io.flaredb.cluster.contract;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.cluster.LocalCluster;
import io.flaredb.server.InitialRegions;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.io.TempDir;

class EmbeddedSnapshotTest extends SnapshotContract {
    @BeforeAll
    void open(@TempDir Path dataDir) {
        // Only a server can bootstrap several regions.
        LocalCluster.start(
                        dataDir,
                        LocalCluster.DEFAULTS.withInitialRegions(new InitialRegions(1, SPLITS)))
                .close();
        db = FlareDb.openEmbedded(dataDir, FlareDbOptions.defaults().withTimeout(DEADLINE));
    }

    @AfterAll
    void closeWithAnOpenSnapshot() {
        Snapshot snapshot = db.snapshot();
        db.close();
        assertThatThrownBy(() -> snapshot.get(A)).isInstanceOf(RequestRejectedException.class);
        snapshot.close();
    }
}

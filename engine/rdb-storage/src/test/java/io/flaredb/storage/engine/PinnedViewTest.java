package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.snapshot.SnapshotFiles;
import org.junit.jupiter.api.Test;

final class PinnedViewTest extends EngineFixture {
    private static final Bytes KEY = Bytes.utf8("k");

    @Test
    void keepsItsDataThroughASnapshotInstallAndACompaction() {
        put("k", "installed");
        SnapshotFiles files =
                engine.exporter().export(REGION, KeyRange.ALL, engine.staging("out"), () -> false);
        put("k", "pinned");
        try (PinnedView view = engine.pin();
                SpaceReclaimer reclaimer = engine.newSpaceReclaimer()) {
            engine.installer().install(REGION, KeyRange.ALL, files, 9, new byte[] {1}, () -> {});
            reclaimer.compactAllData();

            assertThat(engine.get(KEY)).isEqualTo(Bytes.utf8("installed"));
            assertThat(view.get(KEY)).isEqualTo(Bytes.utf8("pinned"));
        }
    }

    @Test
    void readFailsAfterTheViewOrTheEngineHasClosed() {
        PinnedView closed = engine.pin();
        PinnedView open = engine.pin();
        closed.close();
        closed.close();
        assertThatThrownBy(() -> closed.get(KEY)).isInstanceOf(PinnedView.ReleasedException.class);

        engine.close();
        assertThatThrownBy(() -> open.get(KEY)).hasMessageContaining("is closed");
        open.close();
    }
}

package io.flaredb.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the split and merge contract against an embedded store. */
class EmbeddedSplitMergeTest extends SplitMergeContract {
    private static final Bytes KEY = Bytes.utf8("k");

    @BeforeAll
    void open(@TempDir Path directory) {
        db = FlareDb.openEmbedded(directory, FlareDbContract.OPTIONS);
        admin = db;
    }

    @AfterAll
    void close() {
        db.close();
    }

    @Test
    @Tag("ci")
    void reopensAfterASplitAndAfterAMerge(@TempDir Path directory) {
        List<Consumer<FlareDb>> changes =
                List.of(
                        each -> each.cluster().splitRegion(KEY),
                        SplitMergeContract::mergeAll,
                        unused -> {});
        int opened = 0;
        for (var change : changes) {
            try (FlareDb other = FlareDb.openEmbedded(directory, FlareDbContract.OPTIONS)) {
                assertThat(other.cas().increment(KEY, 1).value()).isEqualTo(++opened);
                change.accept(other);
            }
        }
    }

    @Test
    void acceptsTheOverlapOfAnInterruptedChange() {
        List<Region> stored = List.of(region("", "p"), region("c", "g"), region("p", ""));

        assertThatCode(() -> EmbeddedFlareDb.requireAllKeysLocal(Path.of("data"), stored))
                .doesNotThrowAnyException();
    }

    private static Region region(String start, String end) {
        return Region.newBuilder()
                .setStartKey(ByteString.copyFromUtf8(start))
                .setEndKey(ByteString.copyFromUtf8(end))
                .addPeers(Peer.getDefaultInstance())
                .build();
    }
}

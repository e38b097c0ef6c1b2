package io.flaredb.embedded;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.UnavailableException;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A blocking scan reads page by page on the calling thread. */
class EmbeddedScanTest {
    private static final Bytes VALUE = Bytes.wrap(new byte[4 * 1024 * 1024]);
    private static final FlareDbOptions ONE_MILLISECOND_TIMEOUT =
            FlareDbOptions.defaults().withTimeout(Duration.ofMillis(1));

    @TempDir Path dir;

    @Test
    void checksDeadlineBetweenPages() {
        try (FlareDb db = FlareDb.openEmbedded(dir, EmbeddedFlareDbTest.OPTIONS)) {
            for (int i = 0; i < 10; i++) { // 40 MB cannot be read in a millisecond
                db.raw().put(Bytes.utf8("k" + i), VALUE);
            }
        }
        try (FlareDb db = FlareDb.openEmbedded(dir, ONE_MILLISECOND_TIMEOUT)) {
            assertThatThrownBy(() -> db.raw().scan(KeyRange.ALL, 10))
                    .isInstanceOf(UnavailableException.class)
                    .hasMessageMatching(
                            "the embedded store has not responded \\(gave up after 1 ms"
                                    + "(; the client itself was paused or busy until .*)?\\)");
        }
    }
}

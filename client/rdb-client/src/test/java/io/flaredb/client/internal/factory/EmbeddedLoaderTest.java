package io.flaredb.client.internal.factory;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.EmbeddedOptions;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.net.flow.Deadline;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EmbeddedLoaderTest {
    @TempDir Path dataDir;

    @Test
    void reportsMissingModule() {
        assertThatThrownBy(() -> FlareDb.openEmbedded(dataDir))
                .isInstanceOf(RequestRejectedException.class)
                .hasMessage(
                        "an embedded FlareDB requires io.flaredb:rdb-embedded; add it to the class path, without rdb-client-shaded");
        assertThat(dataDir).isEmptyDirectory();
    }

    @Test
    void reportsUnsupportedJavaVersion() {
        assertThatThrownBy(() ->
                        EmbeddedLoader.open(
                                dataDir,
                                FlareDbOptions.defaults(),
                                EmbeddedOptions.defaults(),
                                Deadline::after,
                                17,
                                getClass().getClassLoader()))
                .isInstanceOf(RequestRejectedException.class)
                .hasMessage("an embedded FlareDB requires Java 21 or newer; this is Java 17");
    }
}

package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

@Isolated("changes the JVM's default locale")
class LocaleTest {
    private static final RegionId REGION = new RegionId(1);

    @TempDir Path dir;
    private final Locale before = Locale.getDefault();

    @AfterEach
    void restore() {
        Locale.setDefault(before);
    }

    @Test
    void opensStoreCreatedInLocaleWithNonAsciiDigits() {
        Locale.setDefault(Locale.of("fa", "IR"));
        assertThat("%d".formatted(1)).isNotEqualTo("1");
        try (StorageEngine engine = open()) {
            engine.raftLogs()
                    .log(REGION)
                    .append(1, List.of(new RaftLog.Entry(new byte[] {7}, false)));
        }

        Locale.setDefault(Locale.ROOT);
        try (StorageEngine engine = open()) {
            assertThat(engine.raftLogs().log(REGION).read(1)).containsExactly(7);
        }
    }

    private StorageEngine open() {
        return StorageEngine.open(dir.resolve("store"), StorageOptions.defaults());
    }
}

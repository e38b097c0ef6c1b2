package io.flaredb.storage.rocks;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RawStore;
import io.flaredb.storage.datadir.DataDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Collections;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class IntactViewTest {
    @TempDir Path directory;
    private Path wal;
    private byte[] intact;

    @BeforeEach
    void createDatabase() throws IOException {
        RawStore.put(directory, ColumnFamily.RAW, Bytes.utf8("k"), new byte[1]);
        wal = Collections.max(DataDirectory.list(directory, "*.log"));
        intact = Files.readAllBytes(wal);
    }

    @Test
    void intactDirectoryIsItsOwnView() {
        try (IntactView view = IntactView.of(directory, () -> {})) {
            assertThat(view.path()).isEqualTo(directory);
        }
        assertThat(wal).hasBinaryContent(intact);
    }

    @Test
    void deletesTheViewThatACrashLeftInTheDataDirectory() throws IOException {
        Files.write(wal, new byte[600], StandardOpenOption.APPEND);
        Path abandoned = IntactView.of(directory, () -> {}).path();

        IntactView.of(directory, () -> {}).close();

        assertThat(abandoned).doesNotExist();
    }

    @Test
    void hidesTornWriteAndLeavesNothingBehind() throws IOException {
        Files.write(wal, new byte[600], StandardOpenOption.APPEND);
        List<Path> files = DataDirectory.list(directory, "*");

        try (IntactView view = IntactView.of(directory, () -> {})) {
            assertThat(view.path().resolve(wal.getFileName())).hasBinaryContent(intact);
            assertThat(view.path().resolve("CURRENT"))
                    .hasSameBinaryContentAs(directory.resolve("CURRENT"));
        }

        assertThat(wal).hasSize(intact.length + 600L);
        assertThat(DataDirectory.list(directory, "*")).hasSameElementsAs(files);
    }
}

package io.flaredb.it.fault;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SmallDiskTest {
    @TempDir Path directory;

    @Test
    void preservedFilesSurviveUnmount() throws IOException {
        try (SmallDisk disk = SmallDisk.mount(directory.resolve("disk"), 1)) {
            Files.writeString(
                    Files.createDirectory(disk.mountPoint().resolve("data")).resolve("f"), "x");
            disk.fill(0);

            disk.preserveFiles();
        }

        assertThat(directory.resolve("disk")).isEmptyDirectory();
        assertThat(directory.resolve("disk.kept/data/f")).hasContent("x");
        assertThat(directory.resolve("disk.kept/ballast")).doesNotExist();
    }
}

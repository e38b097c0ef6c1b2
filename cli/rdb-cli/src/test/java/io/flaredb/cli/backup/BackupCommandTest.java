package io.flaredb.cli.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.client.FlareDb;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BackupCommandTest {
    @TempDir Path directory;

    @Test
    void rejectsAMalformedOrUnsupportedUrl() {
        for (String url : List.of("gs://bucket/a", "s3:/bucket/a", "s3://bucket//a")) {
            CliRun run = CliRun.words("backup show", url);
            assertThat(run.exitCode()).isEqualTo(2);
            assertThat(run.err()).contains(url, "s3://BUCKET/PREFIX");
        }
    }

    @Test
    void outlastsTheStandardTimeout() throws Exception {
        try (InProcessDaemon dev =
                InProcessDaemon.start(
                        "dev",
                        "--data-dir=" + directory.resolve("data"),
                        "--pd-addr=127.0.0.1:0",
                        "--addr=127.0.0.1:0")) {
            CliRun run =
                    CliRun.withStandardTimeout(
                            Duration.ofMillis(1),
                            "backup",
                            "create",
                            "--endpoints=" + dev.ready("pd"),
                            directory.resolve("backup").toString());

            assertThat(run.exitCode()).as(run.err()).isZero();
        }
    }

    @Test
    void verifiesAndShowsWithoutACluster() throws IOException {
        Path backup = directory.resolve("backup");
        try (FlareDb db =
                FlareDb.openEmbedded(directory.resolve("data"), InProcessDaemon.CLIENT_OPTIONS)) {
            db.cas().put(Bytes.utf8("k"), Bytes.utf8("v"));
            db.backups().create(backup);
        }

        assertThat(CliRun.words("backup verify", backup.toString()).out())
                .contains("verified backup", "0 raw and 1 CAS keys");
        assertThat(CliRun.words("backup show -o json", backup.toString()).out())
                .contains("\"timestamp\":\"", "\"users\":0");
        Files.delete(backup.resolve("MANIFEST"));
        for (String command : List.of("backup verify", "backup show")) {
            CliRun run = CliRun.words(command, backup.toString());
            assertThat(run.exitCode()).isEqualTo(1);
            assertThat(run.err()).contains("MANIFEST is missing: the backup is incomplete");
        }
    }
}

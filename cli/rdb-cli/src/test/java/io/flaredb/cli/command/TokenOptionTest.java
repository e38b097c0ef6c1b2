package io.flaredb.cli.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.cli.CliRun;
import io.flaredb.testcerts.TestCertificates;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class TokenOptionTest {
    @TempDir Path directory;

    @Test
    void rejectsATokenWithoutTls() {
        assertUsageError(
                CliRun.flaredb(Map.of("FLAREDB_TOKEN", "secret"), new byte[0], "raw", "get", "k"),
                "FLAREDB_TOKEN requires --tls-ca");
        assertUsageError(
                CliRun.words("--token-file t raw get k"), "--token-file requires --tls-ca");
    }

    @Test
    void rejectsAnUnusableTokenWithoutPrintingIt() {
        String ca = "--tls-ca=" + new TestCertificates(directory).ca();
        String missing = directory.resolve("missing").toString();

        assertUsageError(
                CliRun.words("raw get k --token-file", missing, ca), "missing does not exist");
        assertUsageError(
                CliRun.flaredb(Map.of("FLAREDB_TOKEN_FILE", missing), new byte[0], "status", ca),
                "missing does not exist");
        assertUsageError(
                CliRun.flaredb(Map.of("FLAREDB_TOKEN", "a secret"), new byte[0], "status", ca),
                "the token is malformed");
    }

    private static void assertUsageError(CliRun run, String message) {
        assertThat(run.exitCode()).as(run.toString()).isEqualTo(2);
        assertThat(run.err()).contains(message).doesNotContain("secret");
    }
}

package io.flaredb.storage.datadir;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PrivateFilesTest {
    private static final int OTHER_ACCOUNT = 65_534;

    @Test
    void closesTheEntriesOfADirectoryThatAnotherAccountOwns(@TempDir Path directory)
            throws IOException, InterruptedException {
        assumeTrue(Files.getAttribute(directory, "unix:uid").equals(0), "chown needs root");
        Path table = Files.createFile(directory.resolve("1.sst"));
        Path log = Files.createDirectory(directory.resolve("raft"));
        Files.setAttribute(table, "unix:mode", 0644);
        Files.setAttribute(log, "unix:mode", 0755);
        Files.setAttribute(directory, "unix:mode", 0777);
        Files.setAttribute(directory, "unix:uid", OTHER_ACCOUNT);

        Process withoutTheRightToChmod =
                new ProcessBuilder(
                                "setpriv",
                                "--bounding-set=-fowner",
                                "--inh-caps=-fowner",
                                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                                "-Dslf4j.internal.verbosity=ERROR",
                                "-cp",
                                System.getProperty("java.class.path"),
                                PrivateFilesTest.class.getName(),
                                directory.toString())
                        .redirectError(ProcessBuilder.Redirect.INHERIT)
                        .start();

        assertThat(withoutTheRightToChmod.waitFor()).isZero();
        assertThat(modeOf(directory)).isEqualTo("rwxrwxrwx");
        assertThat(modeOf(table)).isEqualTo("rw-------");
        assertThat(modeOf(log)).isEqualTo("rwx------");
    }

    private static String modeOf(Path path) throws IOException {
        return PosixFilePermissions.toString(Files.getPosixFilePermissions(path));
    }

    public static void main(String[] arguments) throws IOException {
        PrivateFiles.restrict(Path.of(arguments[0]), /* isUsed= */ true);
    }
}

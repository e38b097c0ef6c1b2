package io.flaredb.it.released;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** The oldest release from which a cluster can be upgraded one node at a time. */
final class PreviousRelease {
    static final String COMMIT = "ea00fd29";

    /** Names a built source tree of that commit, which is then used as it is. */
    private static final String TREE_PROPERTY = "flaredb.it.previousRelease";

    private static final Duration BUILD_TIMEOUT = Duration.ofMinutes(30);

    private PreviousRelease() {}

    /** Returns a built source tree of the release. Later runs reuse it, until {@code mvn clean}. */
    static Path build() throws IOException {
        String existing = System.getProperty(TREE_PROPERTY);
        if (existing != null) {
            return Path.of(existing).toAbsolutePath();
        }
        Path tree = Installation.root().resolve("tests/rdb-it/target/releases").resolve(COMMIT);
        if (!Files.exists(tree)) {
            extract(tree);
        }
        // The release's own launcher builds it, unless it finds a complete build.
        List<String> version = List.of(tree.resolve("bin/flaredb").toString(), "--version");
        try (FlareProcess launcher = FlareProcess.start(version, Map.of("FLAREDB_REBUILD", ""))) {
            await("the build of " + COMMIT).atMost(BUILD_TIMEOUT).until(() -> !launcher.isAlive());
            assertSucceeded(launcher.awaitExit());
        }
        return tree;
    }

    /** Renames the tree into place, so that an interrupted run leaves no incomplete one. */
    private static void extract(Path tree) throws IOException {
        if (git("cat-file", "-e", COMMIT + "^{commit}").exitCode() != 0) {
            Prerequisites.skipOrFail("the commit " + COMMIT + " in the Git history");
        }
        Path releases = Files.createDirectories(tree.getParent());
        Path archive = releases.resolve(COMMIT + ".tar");
        Path extracted = Files.createTempDirectory(releases, COMMIT);
        assertSucceeded(git("archive", "--output=" + archive, COMMIT + "^{commit}"));
        assertSucceeded(run(List.of("tar", "-xf", archive.toString(), "-C", extracted.toString())));
        Files.delete(archive);
        Files.move(extracted, tree);
    }

    private static ProcessResult git(String... arguments) {
        // In a container, another user may own the checkout.
        List<String> command =
                new ArrayList<>(List.of(Prerequisites.program("git"), "-c", "safe.directory=*"));
        command.addAll(List.of(arguments));
        return run(command);
    }

    private static ProcessResult run(List<String> command) {
        return FlareProcess.start(command, Map.of()).awaitExit();
    }

    private static void assertSucceeded(ProcessResult result) {
        assertThat(result.exitCode()).as("%s", result).isZero();
    }
}

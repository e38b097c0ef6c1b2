package io.flaredb.it.fault;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Compiles the {@code LD_PRELOAD} libraries in {@code src/main/c}. */
final class PreloadLibrary {
    private PreloadLibrary() {}

    /** Describes the missing prerequisite, or returns empty if a C compiler is available. */
    static Optional<String> missingPrerequisite() {
        return run("sh", "-c", "command -v cc").exitCode() == 0
                ? Optional.empty()
                : Optional.of("a C compiler (cc)");
    }

    /** Compiles the named library into a directory and returns the path of the shared object. */
    static Path compile(String name, Path directory) {
        Path library = directory.resolve(name + ".so");
        ProcessResult compiler =
                run(
                        "cc",
                        "-O2",
                        "-Wall",
                        "-shared",
                        "-fPIC",
                        "-o",
                        library.toString(),
                        Installation.root()
                                .resolve("tests/rdb-harness/src/main/c")
                                .resolve(name + ".c")
                                .toString(),
                        "-ldl");
        assertThat(compiler.exitCode()).as(compiler.stderr()).isZero();
        return library;
    }

    private static ProcessResult run(String... command) {
        return FlareProcess.start(List.of(command), Map.of()).awaitExit();
    }
}

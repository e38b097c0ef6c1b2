package io.flaredb.it.guest;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.process.Installation;
import java.io.IOException;
import java.lang.module.ModuleFinder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Checks the names and contents of the jars that FlareDB publishes. */
class PublishedJarsIT {
    private static final Path CLI_TARGET = Installation.root().resolve("cli/rdb-cli/target");

    /** Returns the CLI and all FlareDB artifacts that it depends on. */
    static List<String> artifacts() throws IOException {
        try (Stream<Path> jars = Files.list(CLI_TARGET.resolve("lib"))) {
            return Stream.concat(
                            Stream.of("rdb-cli"),
                            jars.map(jar -> jar.getFileName().toString())
                                    .filter(name -> name.startsWith("rdb-"))
                                    .map(name -> name.replaceFirst("-\\d.*", "")))
                    .toList();
        }
    }

    static Path jarOf(String artifact) throws IOException {
        if (artifact.equals("rdb-cli")) {
            return CLI_TARGET.resolve("flaredb.jar");
        }
        try (Stream<Path> jars = Files.list(CLI_TARGET.resolve("lib"))) {
            return jars.filter(jar -> jar.getFileName().toString().matches(artifact + "-\\d.*"))
                    .findFirst()
                    .orElseThrow();
        }
    }

    @ParameterizedTest
    @MethodSource("artifacts")
    void hasStableModuleName(String artifact) throws IOException {
        String expected = artifact.replace("rdb-", "io.flaredb.").replace('-', '.');

        assertThat(ModuleFinder.of(jarOf(artifact)).findAll())
                .extracting(module -> module.descriptor().name())
                .containsExactly(expected);
    }

    @ParameterizedTest
    @MethodSource("artifacts")
    void containsOnlyFlareDbPackages(String artifact) throws IOException {
        assertThat(entries(artifact))
                .filteredOn(name -> name.endsWith(".class") && !name.equals("module-info.class"))
                .isNotEmpty()
                .allMatch(name -> name.startsWith("io/flaredb/"));
    }

    @Test
    void relocatedJRaftIncludesItsLicenseAndNotice() throws IOException {
        assertThat(entries("rdb-jraft")).contains("META-INF/LICENSE", "META-INF/NOTICE");
    }

    private static List<String> entries(String artifact) throws IOException {
        try (JarFile jar = new JarFile(jarOf(artifact).toFile())) {
            return jar.stream()
                    .filter(entry -> !entry.isDirectory())
                    .map(JarEntry::getName)
                    .toList();
        }
    }
}

package io.flaredb.it;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Checks repository conventions that the compiler does not. */
class SourceTreeTest {
    private static final Path ROOT = Installation.root();
    private static final Map<Path, String> SOURCES = readJavaSources();

    // The patterns are concatenated so that this file does not match them.
    private static final List<String> UNFINISHED_MARKERS =
            List.of("TO" + "DO", "FIX" + "ME", "X" + "XX");
    private static final Pattern SLEEP =
            Pattern.compile("Thread\\s*\\.\\s*sl" + "eep|TimeUnit\\S*\\.sl" + "eep");
    private static final Pattern PUBLIC_TYPE =
            Pattern.compile("\npublic (?:\\w+ )*(?:class|interface|record|enum|@interface) ");

    @Test
    void hasNoMarkersOfUnfinishedWork() {
        for (String marker : UNFINISHED_MARKERS) {
            Pattern word = Pattern.compile("\\b" + marker + "\\b");
            assertThat(linesContaining(marker)).noneMatch(word.asPredicate());
        }
    }

    /** A sleep is slow and still fails on a busy machine. Wait for a condition instead. */
    @Test
    void hasNoSleeps() {
        assertThat(linesContaining("sleep")).noneMatch(SLEEP.asPredicate());
    }

    @Test
    void printsNoStackTraceAndDisablesNoTest() {
        assertThat(linesContaining("printStack" + "Trace()")).isEmpty();
        assertThat(linesContaining("@Dis" + "abled")).isEmpty();
    }

    @Test
    void documentsEveryPublicType() {
        List<Path> undocumented =
                SOURCES.entrySet().stream()
                        .filter(file -> hasUndocumentedPublicType(file.getValue()))
                        .map(Map.Entry::getKey)
                        .toList();

        assertThat(undocumented).isEmpty();
    }

    private static boolean hasUndocumentedPublicType(String source) {
        var type = PUBLIC_TYPE.matcher(source);
        return type.find() && !source.substring(0, type.start()).contains("/**");
    }

    @Test
    void everyPackageHasPackageInfo() {
        List<Path> undescribed =
                SOURCES.keySet().stream()
                        .map(Path::getParent)
                        .filter(directory -> directory.toString().contains("/java/"))
                        .distinct()
                        .filter(directory -> !isDescribed(directory))
                        .toList();

        assertThat(undescribed).isEmpty();
    }

    /** A test package may rely on the package-info of the main package with the same name. */
    private static boolean isDescribed(Path directory) {
        Path main = Path.of(directory.toString().replace("/src/test/java/", "/src/main/java/"));
        return Stream.of(directory, main)
                .map(each -> each.resolve("package-info.java"))
                .anyMatch(file -> Files.exists(file) && read(file).contains("@NullMarked"));
    }

    @Test
    void tracksNoGeneratedFiles() {
        List<String> generated =
                trackedFiles().stream()
                        .filter(file ->
                                file.contains("/target/")
                                        || file.matches(".*\\.(class|jar|so|o|log|iml|sst)")
                                        || file.matches(".*(Grpc|OuterClass)\\.java"))
                        .toList();

        assertThat(generated).isEmpty();
    }

    @Test
    void hasLicenseChangelogAndExecutableScripts() {
        assertThat(read(ROOT.resolve("LICENSE"))).contains("Apache License", "Version 2.0");
        for (String file : List.of("CHANGELOG.md", "flake.nix", ".ci/run")) {
            assertThat(ROOT.resolve(file)).isNotEmptyFile();
        }
        for (String script :
                List.of(
                        "bin/flaredb",
                        "scripts/source-checksum.sh",
                        "scripts/build-archive.sh",
                        "scripts/verify-deploy-files.sh",
                        "scripts/verify-deploy-guide.sh",
                        "scripts/verify-helm-chart.sh",
                        "deploy/helm/create-secrets.sh",
                        "scripts/verify-core.sh",
                        "scripts/crash-loop.sh",
                        "scripts/failover.sh",
                        "scripts/torture.sh",
                        "scripts/fuzz.sh",
                        "scripts/bench-baselines.sh",
                        "scripts/bench-feature.sh",
                        "scripts/bench-micro.sh",
                        "scripts/bench-plot.sh",
                        "scripts/bench-compare.sh",
                        "scripts/ycsb.sh")) {
            assertThat(ROOT.resolve(script)).isExecutable();
        }
    }

    /** Otherwise only the nightly workflow would notice an outdated patch. */
    @Test
    void everyMutationOfTheSimulationApplies() {
        trackedFiles().stream()
                .filter(file -> file.startsWith("tests/rdb-simulation/mutations/"))
                .forEach(patch -> git("apply", "--check", patch));
    }

    /** Returns the files in Git, or an empty list if this is a source archive. */
    static List<String> trackedFiles() {
        if (!Files.exists(ROOT.resolve(".git"))) {
            return List.of();
        }
        return git("ls-files").lines().toList();
    }

    private static String git(String... arguments) {
        // In a container, another user may own the checkout.
        List<String> command =
                new ArrayList<>(List.of(Prerequisites.program("git"), "-c", "safe.directory=*"));
        command.addAll(List.of(arguments));
        ProcessResult git = FlareProcess.start(command, Map.of()).awaitExit();
        assertThat(git.exitCode()).as("%s: %s", command, git.stderr()).isZero();
        return git.stdout();
    }

    private static List<String> linesContaining(String text) {
        return SOURCES.entrySet().stream()
                .filter(file -> file.getValue().contains(text))
                .flatMap(file ->
                        file.getValue()
                                .lines()
                                .filter(line -> line.contains(text))
                                .map(line -> ROOT.relativize(file.getKey()) + ": " + line.strip()))
                .toList();
    }

    private static Map<Path, String> readJavaSources() {
        try (Stream<Path> modules = Files.walk(ROOT, 2)) {
            Map<Path, String> sources =
                    modules.map(each -> each.resolve("src"))
                            .filter(Files::isDirectory)
                            .flatMap(SourceTreeTest::javaFiles)
                            .collect(Collectors.toMap(file -> file, SourceTreeTest::read));
            assertThat(sources).isNotEmpty();
            return sources;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static Stream<Path> javaFiles(Path directory) {
        try (Stream<Path> tree = Files.walk(directory)) {
            return tree.filter(file -> file.toString().endsWith(".java")).toList().stream();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static String read(Path file) {
        try {
            return Files.readString(file);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}

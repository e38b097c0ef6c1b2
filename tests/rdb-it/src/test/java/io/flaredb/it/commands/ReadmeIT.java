package io.flaredb.it.commands;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import io.flaredb.it.process.SingleNodeCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Runs the shell sessions and the Java programs in the documentation, and checks that they print
 * the documented output.
 */
class ReadmeIT {
    private static final String README = "README.md";
    private static final String PROMPT = "$ ";
    private static final String DEFAULT_PD = "127.0.0.1:2379";
    private static final Pattern BLOCK = Pattern.compile("(?ms)^```(\\w*)\\n(.*?)^```$");

    /** Matches timestamps, which differ between runs. */
    private static final Pattern LARGE_NUMBER = Pattern.compile("\\d{15,}");

    private record Block(String language, String text) {}

    /** A command of the shell sessions and its documented output. */
    private record Step(String command, StringBuilder output) {}

    @TempDir Path directory;

    @Test
    void shellSessionPrintsDocumentedOutput() throws IOException {
        assertSessionPrintsDocumentedOutput(README);
    }

    @Test
    @Tag("full")
    void tutorialPrintsDocumentedOutput() throws IOException {
        assertSessionPrintsDocumentedOutput("docs/tutorial.md");
    }

    private void assertSessionPrintsDocumentedOutput(String document) throws IOException {
        List<Step> steps = session(document);
        assertThat(steps).hasSizeGreaterThan(8);
        try (SingleNodeCluster cluster = SingleNodeCluster.started(directory)) {
            int lastExitCode = 0;
            for (Step step : steps) {
                // On a busy machine, a starting JVM can exceed the default timeout.
                String command =
                        step.command()
                                .replace("bin/flaredb ", "bin/flaredb --timeout 1m ")
                                .replace("$?", Integer.toString(lastExitCode));
                ProcessResult finished =
                        FlareProcess.start(
                                        List.of("bash", "-c", "exec 2>&1; " + command),
                                        Map.of("FLAREDB_ENDPOINTS", cluster.pdAddress()))
                                .awaitExit();
                lastExitCode = finished.exitCode();
                assertThat(masked(finished.stdout()))
                        .as(step.command())
                        .isEqualTo(masked(step.output().toString()));
            }
        }
    }

    @Test
    void javaExamplePrintsDocumentedOutput() throws IOException {
        List<Block> blocks = blocks(README);
        int program = indexOfJava(blocks);
        assertPrints(blocks.get(program).text(), blocks.get(program + 1).text());
    }

    /** The first Java block is a template. Each later one is an example, followed by its output. */
    @Tag("full")
    @ParameterizedTest
    @ValueSource(
            strings = {
                "docs/how-to/recipes.md",
                "docs/how-to/typed.md",
                "docs/how-to/transactions.md"
            })
    void guidePrintsDocumentedOutput(String document) throws IOException {
        List<Block> blocks = blocks(document);
        int template = indexOfJava(blocks);
        StringBuilder examples = new StringBuilder();
        StringBuilder expected = new StringBuilder();
        for (int i = template + 1; i < blocks.size(); i++) {
            if (blocks.get(i).language().equals("java")) {
                examples.append("{\n").append(blocks.get(i).text()).append("}\n");
                expected.append(blocks.get(i + 1).text());
            }
        }
        assertThat(expected).isNotEmpty();
        assertPrints(
                blocks.get(template).text().replace("// the example", examples),
                expected.toString());
    }

    private void assertPrints(String program, String expected) throws IOException {
        try (SingleNodeCluster cluster = SingleNodeCluster.started(directory)) {
            Path source = directory.resolve("Example.java");
            // On a busy machine, a starting JVM can exceed the default timeout.
            String options =
                    "io.flaredb.client.FlareDbOptions.defaults()"
                            + ".withTimeout(java.time.Duration.ofMinutes(1))";
            Files.writeString(
                    source,
                    program.replace(
                            DEFAULT_PD + "\")", cluster.pdAddress() + "\", " + options + ")"));
            ProcessResult finished =
                    FlareProcess.start(List.of("examples/run", source.toString()), Map.of())
                            .awaitExit();
            assertThat(finished.stderr()).as("warnings").isEmpty();
            assertThat(finished.stdout())
                    .as(finished.toString())
                    .isEqualToIgnoringNewLines(expected);
        }
    }

    private static List<Step> session(String document) throws IOException {
        List<Step> steps = new ArrayList<>();
        for (Block block : blocks(document)) {
            // Skip the block that starts the store, because the test starts its own.
            if (!block.text().startsWith(PROMPT) || block.text().contains("flaredb dev")) {
                continue;
            }
            // A background job shares a shell with the next command, which waits for it.
            String text = block.text().replace(" &\n" + PROMPT, " & ");
            for (String line : text.lines().toList()) {
                if (line.startsWith(PROMPT)) {
                    steps.add(new Step(line.substring(PROMPT.length()), new StringBuilder()));
                } else {
                    steps.getLast().output().append(line).append('\n');
                }
            }
        }
        return steps;
    }

    private static List<Block> blocks(String document) throws IOException {
        String text = Files.readString(Installation.root().resolve(document));
        return BLOCK.matcher(text)
                .results()
                .map(found -> new Block(found.group(1), found.group(2)))
                .toList();
    }

    private static int indexOfJava(List<Block> blocks) {
        for (int i = 0; i < blocks.size(); i++) {
            if (blocks.get(i).language().equals("java")) {
                return i;
            }
        }
        throw new AssertionError("the document contains no Java program");
    }

    private static String masked(String output) {
        return LARGE_NUMBER.matcher(output.strip()).replaceAll("N");
    }
}

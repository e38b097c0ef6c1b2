package io.flaredb.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.StdoutWriter;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

class HelpTest {
    static Stream<String> commands() {
        List<String> commands = new ArrayList<>();
        CliEnvironment none =
                new CliEnvironment(
                        System.in, new StdoutWriter(System.out), System.err, System.err, Map.of());
        addAll("", Subcommands.attachTo(new FlaredbCommand(none)), commands);
        return commands.stream();
    }

    private static void addAll(String path, CommandLine command, List<String> commands) {
        commands.add(path);
        command.getSubcommands().forEach((name, sub) -> addAll(path + name + " ", sub, commands));
    }

    @ParameterizedTest
    @MethodSource("commands")
    void everyCommandHasHelpThatFitsATerminal(String command) {
        CliRun run = CliRun.words((command + "--help"));
        assertThat(run.exitCode()).isZero();
        assertThat(run.err()).isEmpty();
        assertThat(run.out()).startsWith("Usage: flaredb " + command.strip());
        assertThat(run.out().lines()).allMatch(line -> line.length() <= 80);
        assertThat(
                        run.out()
                                .lines()
                                .filter(line ->
                                        !line.isEmpty() && Character.isUpperCase(line.charAt(0))))
                .as("a description")
                .hasSizeGreaterThan(1);
        assertThat(CliRun.words("help " + command).out()).isEqualTo(run.out());
    }

    @ParameterizedTest
    @ValueSource(strings = {"cas put lock -h --expect 0", "cas delete -h --expect 3"})
    void failsWhenTheHelpOptionMayBeAKeyOrValue(String command) {
        CliRun run = CliRun.words(command);
        assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE.number());
        assertThat(run.err())
                .isEqualTo(
                        "flaredb: help was requested, so the command was not run; put -- before a"
                                + " key or value that starts with a dash\n");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "raw ",
                "cas ",
                "store ",
                "region ",
                "scheduler ",
                "user ",
                "user token ",
                "role ",
                "config ",
                "bench "
            })
    void groupHelpDescribesEachCommandInCompleteSentences(String group) {
        String help = CliRun.words(group + "--help").out();
        String commands = help.split("\nCommands:\n", 2)[1].split("\n\n", 2)[0];
        assertThat(commands.strip().split("\n(?=  \\S)"))
                .allMatch(each -> each.matches("(?s).*[.?]"));
    }

    @Test
    void listsExitCodes() {
        CliRun run = CliRun.flaredb("--help");
        for (ExitCode exitCode : ExitCode.values()) {
            assertThat(run.out()).containsPattern("(?m)^  " + exitCode.number() + " +\\S");
        }
        assertThat(run.out()).containsPattern("(?m)^  130 +\\S").containsPattern("(?m)^  143 +\\S");
    }

    @Test
    void doesNotWrapPathsInCompletionHelp() {
        assertThat(CliRun.flaredb("completion", "--help").out().lines())
                .allMatch(line -> line.startsWith(" ") || !line.endsWith("zshrc)"));
    }

    @Test
    void printsTheVersion() {
        CliRun run = CliRun.flaredb("--version");
        assertThat(run.exitCode()).isZero();
        assertThat(run.out()).startsWith("flaredb ").contains(", Java ").hasLineCount(1);
    }

    @ParameterizedTest
    @ValueSource(strings = {"--help", "raw --help", "help raw put", "--version", "completion"})
    void failsWhenStdoutCannotBeWritten(String command) {
        CliRun full =
                CliRun.writingTo(
                        new FailingOutputStream("disk is full"), Map.of(), command.split(" "));
        assertThat(full)
                .isEqualTo(new CliRun(1, "", "flaredb: cannot write to stdout: disk is full\n"));
        CliRun gone =
                CliRun.writingTo(
                        new FailingOutputStream("Broken pipe"), Map.of(), command.split(" "));
        assertThat(gone).isEqualTo(new CliRun(141, "", ""));
    }

    @Test
    void completesCommandsAndOptionsInBash(@TempDir Path directory) throws Exception {
        CliRun run = CliRun.flaredb("completion");
        assertThat(run.exitCode()).isZero();
        Path script = Files.writeString(directory.resolve("completion"), run.out());
        assertThat(complete(script, "flaredb", "")).contains("raw", "cas", "dev", "status");
        assertThat(complete(script, "flaredb", "cas", ""))
                .contains("put", "get", "delete", "scan", "batch");
        assertThat(complete(script, "flaredb", "cas", "put", "--e")).contains("--expect");
        assertThat(complete(script, "flaredb", "status", "--output", "")).contains("text", "json");
        assertThat(complete(script, "flaredb", "region", ""))
                .contains(
                        "list", "check-consistency", "transfer-leader", "add-peer", "remove-peer");
        assertThat(complete(script, "flaredb", "server", "--read-mode", ""))
                .contains("read-index", "lease");
        assertThat(complete(script, "flaredb", "server", "--"))
                .doesNotContain("--stop-with-parent");
    }

    /** Returns bash's completions for the last word. */
    private static List<String> complete(Path script, String... words)
            throws IOException, InterruptedException {
        String program =
                "source \"$1\"; shift; COMP_WORDS=(\"$@\"); COMP_CWORD=$(($# - 1));"
                        + " COMP_LINE=\"$*\"; COMP_POINT=${#COMP_LINE};"
                        + " _complete_flaredb \"$1\" \"${!#}\"; printf '%s\\n' \"${COMPREPLY[@]}\"";
        List<String> command =
                new ArrayList<>(List.of("bash", "-c", program, "bash", script.toString()));
        command.addAll(List.of(words));
        Process bash = new ProcessBuilder(command).redirectErrorStream(true).start();
        String offered = new String(bash.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertThat(bash.waitFor()).as(offered).isZero();
        return offered.lines().map(String::strip).toList();
    }
}

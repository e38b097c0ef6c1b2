package io.flaredb.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.StdoutWriter;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SubcommandsTest {
    @ParameterizedTest
    @ValueSource(
            strings = {
                "raw get cas",
                "raw --help",
                "--endpoints 127.0.0.1:1 raw get k",
                "--endpoints=127.0.0.1:1 -o json raw get k",
                "--encoding status raw get k"
            })
    void registersOnlyTheRequestedCommand(String words) {
        assertThat(registered(words)).containsExactly("raw");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "--endpoints",
                "--help raw",
                "help",
                "help rwa",
                "completion",
                "rwa get k",
                "--what raw"
            })
    void registersAllCommandsWhenTheOutputMayListThem(String words) {
        assertThat(registered(words)).contains("dev", "raw", "cas", "help");
    }

    @Test
    void registersOnlyTheCommandWhoseHelpIsRequested() {
        assertThat(registered("help raw put")).containsExactly("raw", "help");
    }

    private static Set<String> registered(String words) {
        CliEnvironment none =
                new CliEnvironment(
                        System.in, new StdoutWriter(System.out), System.err, System.err, Map.of());
        return Subcommands.attachTo(new FlaredbCommand(none), words.split(" "))
                .getSubcommands()
                .keySet();
    }
}

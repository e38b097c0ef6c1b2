package io.flaredb.cli;

import io.flaredb.cli.output.CliEnvironment;
import java.util.List;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/**
 * Implements {@code flaredb help}. picocli's built-in help command does not support nested
 * subcommands.
 */
@Command(name = "help", description = "Show the help for a command.")
final class HelpCommand implements Runnable {
    @Spec private CommandSpec spec;

    @Parameters(
            arity = "0..*",
            paramLabel = "COMMAND",
            description = "The command, for example: raw put. Default: flaredb.")
    private List<String> path = List.of();

    @Override
    public void run() {
        CommandLine command = spec.root().commandLine();
        for (String name : path) {
            CommandLine next = command.getSubcommands().get(name);
            if (next == null) {
                throw new ParameterException(command, "unknown command '" + name + "'");
            }
            command = next;
        }
        command.usage(CliEnvironment.of(spec).out());
    }
}

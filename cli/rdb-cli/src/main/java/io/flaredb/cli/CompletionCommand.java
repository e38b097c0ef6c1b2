package io.flaredb.cli;

import io.flaredb.cli.output.CliEnvironment;
import picocli.AutoComplete;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/** Implements {@code flaredb completion}, which prints a shell completion script. */
@Command(
        name = "completion",
        description = "Print a completion script for bash and zsh.",
        footer = {
            "%nCurrent shell:     eval \"$(flaredb completion)\"",
            "Permanently:       flaredb completion > ~/.flaredb-completion",
            "                   echo 'source ~/.flaredb-completion' >> ~/.bashrc",
            "                   (or ~/.zshrc)"
        })
final class CompletionCommand implements Runnable {
    @Spec private CommandSpec spec;

    @Override
    public void run() {
        CommandSpec root = spec.root();
        CliEnvironment environment = CliEnvironment.of(spec);
        environment.out().print(AutoComplete.bash(root.name(), root.commandLine()));
        environment.out().flush();
    }
}

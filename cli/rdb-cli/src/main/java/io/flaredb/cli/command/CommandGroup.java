package io.flaredb.cli.command;

import java.util.LinkedHashSet;
import java.util.Set;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** Base class for commands that only group subcommands, such as {@code flaredb raw}. */
@Command(
        sortOptions = false,
        sortSynopsis = false,
        parameterListHeading = "%nArguments:%n",
        commandListHeading = "%nCommands:%n",
        optionListHeading = "%nOptions:%n")
public abstract class CommandGroup implements Runnable {
    @Spec private CommandSpec spec;

    @SuppressWarnings("UnusedVariable") // read by picocli
    @Mixin
    private ClientOptions options;

    @SuppressWarnings("UnusedVariable") // read by picocli
    @Mixin
    private PdOption pd;

    @Override
    public final void run() {
        throw new ParameterException(
                spec.commandLine(),
                "missing command; expected one of " + String.join(", ", commandsOf(spec)));
    }

    /** Returns the names of the group's subcommands, excluding hidden ones. */
    public static Set<String> commandsOf(CommandSpec group) {
        Set<String> names = new LinkedHashSet<>();
        group.subcommands()
                .forEach((name, command) -> {
                    if (!command.getCommandSpec().usageMessage().hidden()) {
                        names.add(name);
                    }
                });
        return names;
    }
}

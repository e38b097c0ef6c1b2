package io.flaredb.cli.command;

import io.flaredb.cli.output.UsageException;
import java.util.List;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/** Base class for commands that only group subcommands, such as {@code flaredb raw}. */
@Command(
        sortOptions = false,
        sortSynopsis = false,
        parameterListHeading = "%nArguments:%n",
        commandListHeading = "%nCommands:%n",
        optionListHeading = "%nOptions:%n")
@SuppressWarnings("UnusedVariable") // picocli reads the mixins
public abstract class CommandGroup implements Runnable {
    @Spec private CommandSpec spec;

    @Mixin private ClientOptions options;

    @Mixin private EndpointsOption pd;

    @Override
    public final void run() {
        throw new UsageException(
                "missing command; expected one of " + String.join(", ", commandsOf(spec)));
    }

    /** Returns the names of the group's subcommands, excluding hidden ones. */
    public static List<String> commandsOf(CommandSpec group) {
        return group.subcommands().values().stream()
                .filter(command -> !command.getCommandSpec().usageMessage().hidden())
                .map(CommandLine::getCommandName)
                .toList();
    }
}

package io.flaredb.cli;

import java.util.List;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * The commands that stand right behind {@code flaredb}. picocli reads each that it is given by
 * reflection, with all below it, which for all of them is a good part of a start: so it is given
 * only the one that is asked for, where that is plain.
 */
final class Subcommands {
    /** In the order of the help. */
    private static final List<Class<?>> ALL =
            List.of(
                    DevCommand.class,
                    PdCommand.class,
                    ServerCommand.class,
                    RawCommand.class,
                    CasCommand.class,
                    TsoCommand.class,
                    StatusCommand.class,
                    StoreCommand.class,
                    RegionCommand.class,
                    BenchCommand.class,
                    CompletionCommand.class,
                    TrainCommand.class,
                    HelpCommand.class);

    private static final List<Class<?>> ABOUT_OTHERS =
            List.of(CompletionCommand.class, HelpCommand.class);

    private Subcommands() {}

    /** {@code flaredb} with the commands that these arguments may need; without any, all. */
    static CommandLine below(FlaredbCommand root, String... args) {
        CommandLine line = new CommandLine(root);
        String word = firstWord(line.getCommandSpec(), args);
        List<Class<?>> asked =
                ALL.stream()
                        .filter(command -> command.getAnnotation(Command.class).name().equals(word))
                        .filter(command -> !ABOUT_OTHERS.contains(command))
                        .toList();
        (asked.isEmpty() ? ALL : asked).forEach(line::addSubcommand);
        return line;
    }

    /** The first that is neither an option with a value nor that value; empty: there is none. */
    private static String firstWord(CommandSpec root, String... args) {
        int at = 0;
        while (at < args.length) {
            String[] nameAndValue = args[at].split("=", 2);
            OptionSpec option = root.optionsMap().get(nameAndValue[0]);
            if (option == null || option.arity().min() == 0) {
                return args[at];
            }
            at += nameAndValue.length == 2 ? 1 : 2;
        }
        return "";
    }
}

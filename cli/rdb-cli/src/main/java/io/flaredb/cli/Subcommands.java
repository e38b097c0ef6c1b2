package io.flaredb.cli;

import io.flaredb.cli.admin.ConfigCommand;
import io.flaredb.cli.admin.EventsCommand;
import io.flaredb.cli.admin.HealthCommand;
import io.flaredb.cli.admin.RecoverCommand;
import io.flaredb.cli.admin.RegionCommand;
import io.flaredb.cli.admin.SchedulerCommand;
import io.flaredb.cli.admin.StatusCommand;
import io.flaredb.cli.admin.StoreCommand;
import io.flaredb.cli.auth.RoleCommand;
import io.flaredb.cli.auth.UserCommand;
import io.flaredb.cli.backup.BackupCommand;
import io.flaredb.cli.bench.BenchCommand;
import io.flaredb.cli.daemon.DaemonCommand;
import io.flaredb.cli.daemon.PdCommand;
import io.flaredb.cli.daemon.ServerCommand;
import io.flaredb.cli.dev.DevCommand;
import io.flaredb.cli.etcd.EtcdCommand;
import io.flaredb.cli.export.ExportCommand;
import io.flaredb.cli.export.ImportCommand;
import io.flaredb.cli.kv.CasCommand;
import io.flaredb.cli.kv.LeaseCommand;
import io.flaredb.cli.kv.RawCommand;
import io.flaredb.cli.kv.RegisterCommand;
import io.flaredb.cli.kv.TsoCommand;
import io.flaredb.cli.kv.WatchCommand;
import io.flaredb.cli.lock.ElectCommand;
import io.flaredb.cli.lock.LockCommand;
import io.flaredb.cli.node.InitCommand;
import io.flaredb.cli.node.NodeCommand;
import io.flaredb.cli.tls.CertCommand;
import java.util.List;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * The top-level subcommands of {@code flaredb}.
 *
 * <p>picocli inspects every registered command by reflection, which is a large part of the startup
 * time. Only the requested command is therefore registered, if the arguments identify one.
 */
final class Subcommands {
    /** In the order in which the help lists them. */
    private static final List<Class<?>> ALL =
            List.of(
                    DevCommand.class,
                    NodeCommand.class,
                    InitCommand.class,
                    PdCommand.class,
                    ServerCommand.class,
                    RawCommand.class,
                    CasCommand.class,
                    LeaseCommand.class,
                    WatchCommand.class,
                    LockCommand.class,
                    ElectCommand.class,
                    RegisterCommand.class,
                    TsoCommand.class,
                    ExportCommand.class,
                    ImportCommand.class,
                    StatusCommand.class,
                    HealthCommand.class,
                    EventsCommand.class,
                    StoreCommand.class,
                    RegionCommand.class,
                    SchedulerCommand.class,
                    ConfigCommand.class,
                    CertCommand.class,
                    UserCommand.class,
                    RoleCommand.class,
                    BackupCommand.class,
                    EtcdCommand.class,
                    RecoverCommand.class,
                    BenchCommand.class,
                    CompletionCommand.class,
                    AotTrainCommand.class,
                    HelpCommand.class);

    private static final List<Class<?>> NEED_ALL_COMMANDS =
            List.of(CompletionCommand.class, HelpCommand.class);

    private Subcommands() {}

    /**
     * Builds a parser with the subcommands that the arguments need, or with all of them if that is
     * unclear.
     */
    static CommandLine attachTo(FlaredbCommand root, String... args) {
        CommandLine line = new CommandLine(root);
        boolean isHelpOfCommand = args.length > 1 && args[0].equals("help");
        String word = isHelpOfCommand ? args[1] : firstWord(line.getCommandSpec(), args);
        List<Class<?>> requested =
                ALL.stream()
                        .filter(command -> command.getAnnotation(Command.class).name().equals(word))
                        .filter(command -> !NEED_ALL_COMMANDS.contains(command))
                        .toList();
        (requested.isEmpty() ? ALL : requested).forEach(line::addSubcommand);
        if (isHelpOfCommand && !requested.isEmpty()) {
            line.addSubcommand(HelpCommand.class);
        }
        CommandLine config = line.getSubcommands().get("config");
        if (config != null) { // ConfigCommand cannot list these without a cycle between packages
            config.addSubcommand(new ServerConfigCommand.Check());
            config.addSubcommand(new ServerConfigCommand.Print());
        }
        return line;
    }

    /** Returns the commands that run servers. */
    static List<Class<?>> servers() {
        return ALL.stream().filter(DaemonCommand.class::isAssignableFrom).toList();
    }

    /** Returns the first argument that is not a global option or its value, or an empty string. */
    private static String firstWord(CommandSpec root, String... args) {
        int index = 0;
        while (index < args.length) {
            String[] nameAndValue = args[index].split("=", 2);
            OptionSpec option = root.optionsMap().get(nameAndValue[0]);
            if (option == null || option.arity().min() == 0) {
                return args[index];
            }
            index += nameAndValue.length == 2 ? 1 : 2;
        }
        return "";
    }
}

package io.flaredb.cli;

import io.flaredb.cli.command.ClientOptions;
import io.flaredb.cli.command.Converters;
import io.flaredb.cli.config.ConfigKey;
import io.flaredb.cli.config.Configuration;
import io.flaredb.cli.config.Setting;
import io.flaredb.cli.daemon.DaemonCommand;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.Encoding;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.JsonFields;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.OutputFormat;
import io.flaredb.cli.output.UsageException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;
import picocli.CommandLine.Unmatched;

/**
 * Base class for {@code flaredb config check} and {@code flaredb config print}, which evaluate the
 * command line of a server without starting it.
 */
@Command(
        optionListHeading = "%nOptions:%n",
        footer =
                "%nTakes the options and reads the environment variables of the named server"
                        + " command, which is node by default. Needs no running cluster.")
abstract class ServerConfigCommand implements Callable<Integer> {
    private static final String ARGUMENTS = " [dev|node|pd|server] [--config=FILE] [OPTION...]";
    private static final String DEFAULT_COMMAND = "node";

    @Spec private CommandSpec spec;

    @Option(
            names = {"-o", "--output"},
            paramLabel = "FORMAT",
            description = "Output format: text or json. Default: text.")
    @SuppressWarnings("UnusedVariable") // read by ClientOptions.outputFormat
    private @Nullable OutputFormat format;

    @Unmatched private List<String> arguments = new ArrayList<>();

    @Override
    public final Integer call() {
        boolean named = !arguments.isEmpty() && !arguments.getFirst().startsWith("-");
        CommandLine server = serverCommand(named ? arguments.removeFirst() : DEFAULT_COMMAND);
        if (server.parseArgs(arguments.toArray(String[]::new)).hasSubcommand()) {
            throw new UsageException("expected only options of a server");
        }
        DaemonCommand command = server.getCommand();
        Output output =
                new Output(
                        CliEnvironment.of(spec), ClientOptions.outputFormat(spec), Encoding.UTF8);
        run(server.getCommandName(), command, command.configure(), output);
        return ExitCode.OK.number();
    }

    private CommandLine serverCommand(String name) {
        for (Class<?> type : Subcommands.servers()) {
            if (type.getAnnotation(Command.class).name().equals(name)) {
                CommandLine server = new CommandLine(type);
                spec.commandLine().addSubcommand(server);
                return Converters.install(server).setExpandAtFiles(false);
            }
        }
        throw new UsageException(
                "'%s' is not one of dev, node, pd, server; name a file with --config"
                        .formatted(name));
    }

    abstract void run(
            String name, DaemonCommand command, Configuration configuration, Output output);

    @Command(
            name = "check",
            customSynopsis = "flaredb config check" + ARGUMENTS,
            description = "Validate a server's configuration without starting it.")
    static final class Check extends ServerConfigCommand {

        @Override
        void run(String name, DaemonCommand command, Configuration configuration, Output output) {
            command.check(configuration);
            output.result(
                    new JsonFields().add("command", name).add("valid", true),
                    "the configuration is valid for 'flaredb " + name + "'");
        }
    }

    @Command(
            name = "print",
            customSynopsis = "flaredb config print" + ARGUMENTS,
            description = "Print a server's configuration as TOML, with each value's source.")
    static final class Print extends ServerConfigCommand {

        private static JsonFields json(Setting setting) {
            return new JsonFields()
                    .add("key", setting.key().name())
                    .add("value", setting.value())
                    .add("layer", setting.layer())
                    .add("source", setting.source());
        }

        @Override
        void run(String name, DaemonCommand command, Configuration configuration, Output output) {
            if (output.isJson()) {
                List<JsonFields> settings =
                        configuration.settings().stream().map(Print::json).toList();
                output.json(new JsonFields().add("command", name).add("settings", settings));
                return;
            }
            output.line("# flaredb " + name);
            for (ConfigKey key : configuration.keys()) {
                Setting setting = configuration.setting(key);
                output.line(
                        setting == null
                                ? "# " + key.name() + " is not set"
                                : "%-40s # %s".formatted(setting.toToml(), setting.source()));
            }
        }
    }
}

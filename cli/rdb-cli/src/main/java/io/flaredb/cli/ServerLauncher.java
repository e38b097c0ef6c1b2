package io.flaredb.cli;

import io.flaredb.cli.config.Configuration;
import io.flaredb.cli.daemon.DaemonCommand;
import io.flaredb.cli.jvm.MachineResources;
import io.flaredb.cli.jvm.ServerJvm;
import io.flaredb.cli.jvm.UserFlags;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.Diagnostics;
import java.util.HashMap;
import java.util.Map;
import picocli.CommandLine;
import picocli.CommandLine.ParameterException;

/**
 * Runs before a server, with its arguments, and prints the shell commands from which {@code
 * bin/flaredb} takes the server's JVM flags and variables.
 */
public final class ServerLauncher {
    private ServerLauncher() {}

    public static void main(String[] args) {
        CliEnvironment environment = CliEnvironment.ofProcess();
        environment.out().print(script(environment, MachineResources.current(), args));
        environment.out().finish();
    }

    static String script(CliEnvironment environment, MachineResources machine, String... args) {
        Map<String, String> variables = new HashMap<>(environment.variables());
        CliEnvironment.restoreCallersVariables(variables);
        Map<String, String> exports = new HashMap<>();
        long memoryBytes = Long.MAX_VALUE;
        CommandLine line = Subcommands.attachTo(new FlaredbCommand(environment), args);
        try {
            CommandLine server =
                    Main.withParsingRules(line).parseArgs(args).asCommandLineList().getLast();
            if (server.getCommand() instanceof DaemonCommand command) {
                exports.putAll(Configuration.drainPipe(server.getCommandSpec(), variables));
                variables.putAll(exports);
                Configuration.load(server.getCommandSpec(), variables);
                memoryBytes = command.memoryBytes();
            }
        } catch (ParameterException | CommandException _) {
            // The server finds the same error, and reports it in the requested format.
        }
        ServerJvm jvm = new ServerJvm(machine, memoryBytes, new UserFlags(variables));
        if (jvm.mebibytes() < ServerJvm.MIN_MEBIBYTES) {
            Diagnostics.print(
                    environment.err(),
                    "warning: the memory limit is %d MiB; a server needs at least %d MiB"
                            .formatted(jvm.mebibytes(), ServerJvm.MIN_MEBIBYTES));
        }
        jvm.variables()
                .forEach((name, value) -> exports.put(name, variables.getOrDefault(name, value)));

        StringBuilder script = new StringBuilder();
        exports.forEach(
                (name, value) -> script.append("export " + name + '=' + quote(value) + '\n'));
        jvm.flags().forEach(flag -> script.append("server_flags+=(" + quote(flag) + ")\n"));
        return script.append(jvm.acceptsCache() ? "" : "cache=\n").toString();
    }

    private static String quote(String word) {
        return "'" + word.replace("'", "'\\''") + "'";
    }
}

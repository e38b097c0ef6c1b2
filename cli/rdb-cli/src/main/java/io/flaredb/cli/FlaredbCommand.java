package io.flaredb.cli;

import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.output.CliEnvironment;
import picocli.CommandLine.Command;
import picocli.CommandLine.IVersionProvider;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

/** The root {@code flaredb} command. {@link Subcommands} lists its subcommands. */
@Command(
        name = "flaredb",
        description = "A distributed key-value store with compare-and-swap.",
        versionProvider = FlaredbCommand.Version.class,
        synopsisSubcommandLabel = "COMMAND",
        exitCodeListHeading = "%nExit codes:%n",
        exitCodeList = {
            "0:success",
            "1:failure not covered by another code",
            "2:invalid usage; nothing was changed",
            "3:version conflict; nothing was changed",
            "4:key or lease not found",
            "5:cluster unavailable or request timed out; nothing was changed",
            "6:outcome unknown; the write may or may not have been applied",
            "7:access denied or TLS handshake failed; nothing was changed",
            "8:the lock or the leadership was lost",
            "130:interrupted by Ctrl-C; a write in flight may still be applied",
            "141:stdout was closed, for example by head",
            "143:terminated by SIGTERM; a write in flight may still be applied"
        },
        footerHeading = "%nExamples:%n",
        footer = {
            "  flaredb dev                            start a local cluster",
            "  flaredb raw put greeting hello         write a key",
            "  flaredb raw get greeting               read a key",
            "  flaredb cas put counter 1 --expect 0   create a key if it does not exist",
            "  flaredb -o json status                 show the cluster as JSON",
            "  eval \"$(flaredb completion)\"           enable completion in bash or zsh",
            "",
            "Client options may appear before or after the subcommand. Put -- before a key",
            "or value that starts with a dash."
        })
final class FlaredbCommand extends CommandGroup implements CliEnvironment.Provider {
    private final CliEnvironment environment;

    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            scope = ScopeType.INHERIT,
            order = 200,
            description = "Show this help.")
    @SuppressWarnings("UnusedVariable") // read by picocli
    private boolean help;

    @Option(
            names = {"-V", "--version"},
            versionHelp = true,
            order = 201,
            description = "Show the version.")
    @SuppressWarnings("UnusedVariable") // read by picocli
    private boolean version;

    FlaredbCommand(CliEnvironment environment) {
        this.environment = environment;
    }

    @Override
    public CliEnvironment environment() {
        return environment;
    }

    /** Reads the version from the jar's manifest. */
    static final class Version implements IVersionProvider {
        @Override
        public String[] getVersion() {
            String version = FlaredbCommand.class.getPackage().getImplementationVersion();
            return new String[] {
                "flaredb "
                        + (version == null ? "(not packaged)" : version)
                        + ", Java "
                        + Runtime.version()
            };
        }
    }
}

package io.flaredb.compare.feature;

import io.flaredb.cli.Main;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.output.CliEnvironment;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

/** Implements {@code scripts/bench-feature.sh}, which measures one feature of a running cluster. */
@Command(
        name = "bench-feature.sh",
        description = "Measure one feature of a running cluster.",
        subcommands = {BenchTsoCommand.class, BenchExpiryCommand.class, BenchLeasesCommand.class})
public final class BenchFeatureCommand extends CommandGroup implements CliEnvironment.Provider {
    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            scope = ScopeType.INHERIT,
            description = "Show this help.")
    @SuppressWarnings("UnusedVariable") // read by picocli
    private boolean help;

    private final CliEnvironment environment = CliEnvironment.ofProcess();

    /** Runs the command and exits the JVM with the exit codes of {@code flaredb}. */
    public static void main(String[] args) {
        BenchFeatureCommand command = new BenchFeatureCommand();
        System.exit(Main.execute(() -> new CommandLine(command), command.environment, args));
    }

    @Override
    public CliEnvironment environment() {
        return environment;
    }
}

package io.flaredb.cli.bench;

import io.flaredb.cli.command.CommandGroup;
import picocli.CommandLine.Command;

/** Groups the {@code flaredb bench} commands. */
@Command(
        name = "bench",
        description = "Measure the cluster's throughput and latency.",
        subcommands = BenchRunCommand.class)
public final class BenchCommand extends CommandGroup {}

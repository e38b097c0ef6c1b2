package io.flaredb.cli.admin;

import io.flaredb.cli.command.CommandGroup;
import picocli.CommandLine.Command;

/** Groups the {@code flaredb recover} commands, which restore a cluster after a disaster. */
@Command(
        name = "recover",
        description = "Restore a cluster that has permanently lost a majority.",
        subcommands = {RecoverPdCommand.class, RecoverRegionsCommand.class})
public final class RecoverCommand extends CommandGroup {}

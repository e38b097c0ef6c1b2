package io.flaredb.cli.daemon;

import io.flaredb.cli.command.PdOption;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.rpc.HostAndPort;
import io.flaredb.rpc.address.ServerAddress;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Implements {@code flaredb pd}, which runs the placement driver. */
@Command(
        name = "pd",
        description =
                "Run the placement driver (PD), which tracks stores and regions and allocates"
                        + " timestamps.")
public final class PdCommand extends DaemonCommand {
    private static final Logger LOG = LoggerFactory.getLogger(PdCommand.class);

    @Option(
            names = "--data-dir",
            required = true,
            paramLabel = "DIR",
            description = "Data directory; created if it does not exist.")
    private Path dataDir;

    @Mixin private AddressOptions addressOptions;

    @Mixin private StoreDownTimeOption storeDownTime;

    @Override
    protected ExitCode serve(CliEnvironment environment) {
        ServerAddress address = addressOptions.address(PdOption.DEFAULT);
        Daemon daemon = new Daemon();
        return daemon.run(environment, () -> start(address, daemon));
    }

    private Daemon.Servers start(ServerAddress address, Daemon daemon) {
        warnIfHostNameIsLoopback(address.listen());
        PlacementDriverServer pd =
                PlacementDriverServer.start(
                        address,
                        dataDir,
                        storeDownTime
                                .applyTo(PdOptions.defaults())
                                .withEnvironment(serverEnvironment(DescriptorBudget.Servers.PD)),
                        daemon::fail);
        return new Daemon.Servers(
                "flaredb pd ready: "
                        + AddressOptions.describe(pd.addresses())
                        + " cluster "
                        + Long.toUnsignedString(pd.clusterId())
                        + " data "
                        + dataDir,
                pd::close);
    }

    /** Debian maps the machine's host name to 127.0.1.1 in /etc/hosts. */
    private static void warnIfHostNameIsLoopback(HostAndPort address) {
        if (address.isLoopback() && !address.host().matches("localhost|[0-9.:]+")) {
            LOG.warn(
                    "listen address {} resolves to the loopback address {}; use this machine's IP address"
                            + " if other machines must reach PD",
                    address,
                    address.resolve().getAddress().getHostAddress());
        }
    }
}

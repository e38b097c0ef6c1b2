package io.flaredb.cli.daemon;

import io.flaredb.cli.command.Converters;
import io.flaredb.cli.command.PdOption;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.rpc.HostAndPort;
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

    @Option(
            names = "--addr",
            paramLabel = "HOST:PORT",
            defaultValue = PdOption.DEFAULT,
            converter = Converters.Address.class,
            description =
                    "Address to listen on; port 0 selects a free port. Default: "
                            + PdOption.DEFAULT
                            + ".")
    private HostAndPort address;

    @Mixin private StoreDownTimeOption storeDownTime;

    @Override
    protected ExitCode serve(CliEnvironment environment) {
        Daemon daemon = new Daemon();
        return daemon.run(environment, () -> start(daemon));
    }

    private Daemon.Servers start(Daemon daemon) {
        warnIfHostNameIsLoopback();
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
                        + pd.address()
                        + " cluster "
                        + Long.toUnsignedString(pd.clusterId())
                        + " data "
                        + dataDir,
                pd::close);
    }

    /** Debian maps the machine's host name to 127.0.1.1 in /etc/hosts. */
    private void warnIfHostNameIsLoopback() {
        if (address.isLoopback() && !address.host().matches("localhost|[0-9.:]+")) {
            LOG.warn(
                    "--addr {} resolves to the loopback address {}; use this machine's IP address"
                            + " if other machines must reach PD",
                    address,
                    address.resolve().getAddress().getHostAddress());
        }
    }
}

package io.flaredb.cli.daemon;

import io.flaredb.cli.admin.PdMemberCommand;
import io.flaredb.cli.command.EndpointsOption;
import io.flaredb.cli.config.Configuration;
import io.flaredb.cli.config.RequiredSetting;
import io.flaredb.net.HostAndPort;
import io.flaredb.node.DescriptorBudget;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.storage.datadir.DataDirectory;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;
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
                        + " timestamps, or manage its members.",
        commandListHeading = "%nCommands:%n",
        subcommands = {PdMemberCommand.class, PdMemberCommand.TransferPdLeader.class})
public final class PdCommand extends DaemonCommand {
    private static final Logger LOG = LoggerFactory.getLogger(PdCommand.class);

    @RequiredSetting
    @Option(
            names = "--data-dir",
            paramLabel = "DIR",
            description = "Data directory; created if it does not exist. Required to run PD.")
    private Path dataDir;

    @Mixin private AddressOptions addressOptions;

    @Option(
            names = "--join",
            paramLabel = "HOST:PORT,...",
            description =
                    "Addresses of existing members. With an empty data directory, wait for 'flaredb pd member add' instead of creating a cluster.")
    private @Nullable String join;

    @Mixin private SchedulingFlags scheduling;

    @Override
    protected void checkOptions() {
        joinList();
        DataDirectory.checkUsable(dataDir);
    }

    private List<HostAndPort> joinList() {
        return join == null ? List.of() : parseJoinList(join);
    }

    @Override
    protected List<ServerAddress> addresses() {
        return List.of(addressOptions.address(EndpointsOption.DEFAULT));
    }

    @Override
    protected Daemon.Servers start(Configuration configuration, Daemon daemon) {
        ServerAddress address = addresses().getFirst();
        warnIfHostNameIsLoopback(address.listen());
        PlacementDriverServer pd =
                PlacementDriverServer.start(
                        address,
                        dataDir,
                        joinList(),
                        scheduling
                                .applyTo(PdOptions.defaults())
                                .withEnvironment(monitoredEnvironment(DescriptorBudget.Servers.PD)),
                        daemon::fail);
        return started(
                AddressOptions.describe(pd.addresses())
                        + (pd.clusterId() == 0
                                ? " waiting for 'flaredb pd member add " + pd.address() + "'"
                                : " cluster " + Long.toUnsignedString(pd.clusterId())),
                List.of(pd.addresses().advertised(), pd.addresses().local()),
                dataDir,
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

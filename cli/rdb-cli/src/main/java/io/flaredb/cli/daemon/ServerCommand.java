package io.flaredb.cli.daemon;

import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.EndpointsOption;
import io.flaredb.cli.config.Configuration;
import io.flaredb.cli.config.RequiredSetting;
import io.flaredb.node.DescriptorBudget;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.meta.StoreIdentity;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Implements {@code flaredb server}, which runs a store. */
@Command(
        name = "server",
        description = "Run a store, which holds region replicas and serves clients.")
public final class ServerCommand extends DaemonCommand {
    public static final String DEFAULT_ADDRESS = "127.0.0.1:20160";

    @RequiredSetting
    @Option(
            names = "--data-dir",
            paramLabel = "DIR",
            description = "Data directory; created if it does not exist. Required.")
    private Path dataDir;

    @Mixin private AddressOptions addressOptions;
    @Mixin private EndpointsOption pd;
    @Mixin private LabelsOption labels;

    @Mixin private StorageFlags storageFlags;
    @Mixin private WatchFlags watchFlags;

    @AtMost(7)
    @Option(
            names = "--initial-replicas",
            defaultValue = "1",
            description =
                    "Number of replicas per region in a new cluster, from 1 to 7. The cluster"
                            + " bootstraps once this many stores have registered. Use the same value on"
                            + " all stores. Default: 1.")
    private int initialReplicas;

    @Mixin private InitialRegionsOption initialRegions;
    @Mixin private ReplicationOptions replication;

    @Option(
            names = "--join-timeout",
            paramLabel = "DURATION",
            defaultValue = "30s",
            description =
                    "How long to wait for the PD at startup, from 1ms to 1440m. Default: 30s.")
    private Duration joinTimeout;

    @Mixin private DataLossOption dataLoss;

    @Override
    protected void checkOptions() {
        pd.endpoints();
        DataDirectory.checkUsable(dataDir);
    }

    @Override
    protected List<ServerAddress> addresses() {
        return List.of(addressOptions.address(DEFAULT_ADDRESS));
    }

    @Override
    protected Daemon.Servers start(Configuration configuration, Daemon daemon) {
        StoreOptions options =
                replication.applyTo(
                        StoreOptions.defaults()
                                .withEnvironment(
                                        monitoredEnvironment(DescriptorBudget.Servers.STORE))
                                .withStorage(storageFlags.storage(memoryBytes))
                                .withWatchLimits(watchFlags.limits())
                                .withJoinTimeout(joinTimeout)
                                .withAllowDataLoss(dataLoss.isAllowed())
                                .withInitialRegions(
                                        new InitialRegions(
                                                initialReplicas, initialRegions.splitKeys())));
        StoreServer server =
                StoreServer.start(
                        dataDir,
                        addresses().getFirst(),
                        pd.endpoints(),
                        labels.applyTo(options),
                        daemon::fail);
        StoreIdentity identity = server.node().assignedIdentity();
        return started(
                AddressOptions.describe(server.addresses())
                        + " store "
                        + Long.toUnsignedString(identity.storeId())
                        + " cluster "
                        + Long.toUnsignedString(identity.clusterId())
                        + " pd "
                        + pd.text(),
                pd.endpoints(),
                dataDir,
                server::close);
    }
}

package io.flaredb.cli.node;

import com.google.common.collect.Comparators;
import io.flaredb.cli.command.EndpointsOption;
import io.flaredb.cli.config.Configuration;
import io.flaredb.cli.config.RequiredSetting;
import io.flaredb.cli.daemon.AddressOptions;
import io.flaredb.cli.daemon.Daemon;
import io.flaredb.cli.daemon.DaemonCommand;
import io.flaredb.cli.daemon.DataLossOption;
import io.flaredb.cli.daemon.EtcdOptions;
import io.flaredb.cli.daemon.LabelsOption;
import io.flaredb.cli.daemon.ReplicationOptions;
import io.flaredb.cli.daemon.SchedulingFlags;
import io.flaredb.cli.daemon.StorageFlags;
import io.flaredb.cli.daemon.WatchFlags;
import io.flaredb.node.DescriptorBudget;
import io.flaredb.node.NodeDirectory;
import io.flaredb.node.NodeServer;
import io.flaredb.pd.PdOptions;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import java.nio.file.Path;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Implements {@code flaredb node}, which runs a store and, if needed, a PD member. */
@Command(
        name = "node",
        description =
                "Run a node of a cluster: a store and, on up to five nodes, a member of the placement driver (PD). New nodes wait for 'flaredb init'.")
public final class NodeCommand extends DaemonCommand {
    /** Applies only to a PD that {@code flaredb pd} has created; otherwise init decides. */
    private static final InitialRegions FALLBACK_REGIONS =
            new InitialRegions(InitCommand.DEFAULT_REPLICAS, List.of());

    @RequiredSetting
    @Option(
            names = "--data-dir",
            paramLabel = "DIR",
            description = "Data directory; created if it does not exist. Required.")
    private Path dataDir;

    @Mixin private AddressOptions addressOptions;

    @RequiredSetting
    @Option(
            names = "--join",
            paramLabel = "HOST:PORT,...",
            description =
                    "Advertised addresses of the cluster's initial nodes, separated by commas. Use the same list on all nodes. Required.")
    private String join;

    @Mixin private LabelsOption labels;
    @Mixin private SchedulingFlags scheduling;
    @Mixin private StorageFlags storageFlags;
    @Mixin private WatchFlags watchFlags;
    @Mixin private EtcdOptions etcd;
    @Mixin private ReplicationOptions replication;

    @Option(
            names = "--replace",
            description =
                    "Let an empty data directory replace the lost node that had this address. Has no effect if the directory has data.")
    private boolean replace;

    @Mixin private DataLossOption dataLoss;

    @Override
    protected void checkOptions() {
        parseJoinList(join);
        etcd.check();
        new NodeDirectory(dataDir).checkLayout();
    }

    @Override
    protected EtcdOptions etcdOptions() {
        return etcd;
    }

    @Override
    protected List<ServerAddress> addresses() {
        return List.of(addressOptions.address(EndpointsOption.DEFAULT));
    }

    @Override
    protected Daemon.Servers start(Configuration configuration, Daemon daemon) {
        ServerEnvironment environment = monitoredEnvironment(DescriptorBudget.Servers.NODE);
        StoreOptions storeOptions =
                StoreOptions.defaults()
                        .withEnvironment(environment)
                        .withStorage(storageFlags.storage(memoryBytes))
                        .withWatchLimits(watchFlags.limits())
                        .withAllowDataLoss(dataLoss.isAllowed())
                        .withAllowReplacement(replace)
                        .withInitialRegions(FALLBACK_REGIONS);
        PdOptions pdOptions = PdOptions.defaults().withEnvironment(environment);
        pdOptions =
                pdOptions.withElectionTimeout(
                        Comparators.max(
                                pdOptions.electionTimeout(),
                                replication.applyTo(storeOptions).electionTimeout().dividedBy(2)));
        NodeServer node =
                NodeServer.start(
                        new NodeDirectory(dataDir),
                        addresses().getFirst(),
                        parseJoinList(join),
                        labels.applyTo(replication.applyTo(storeOptions)),
                        scheduling.applyTo(pdOptions),
                        daemon::fail);
        EtcdOptions.Started etcdServers = etcd.start(node.store(), node::close);
        return started(
                "%s store %s cluster %s%s"
                        .formatted(
                                AddressOptions.describe(node.addresses()),
                                Long.toUnsignedString(node.identity().storeId()),
                                Long.toUnsignedString(node.identity().clusterId()),
                                etcdServers.describe()),
                List.of(node.addresses().advertised(), node.addresses().local()),
                dataDir,
                () -> etcdServers.close(node::close));
    }
}

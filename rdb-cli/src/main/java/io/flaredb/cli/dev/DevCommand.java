package io.flaredb.cli.dev;

import io.flaredb.cli.command.Converters;
import io.flaredb.cli.command.PdOption;
import io.flaredb.cli.daemon.Daemon;
import io.flaredb.cli.daemon.DaemonCommand;
import io.flaredb.cli.daemon.DescriptorBudget;
import io.flaredb.cli.daemon.InitialRegionsOption;
import io.flaredb.cli.daemon.ReplicationOptions;
import io.flaredb.cli.daemon.ServerCommand;
import io.flaredb.cli.daemon.StorageFlags;
import io.flaredb.cli.daemon.StoreDownTimeOption;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.rpc.HostAndPort;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;

/** Implements {@code flaredb dev}, which runs a complete cluster on one machine. */
@Command(
        name = "dev",
        description = {
            "Run a local cluster for development: the placement driver and one store in a single"
                    + " process, or several stores with --nodes."
        })
public final class DevCommand extends DaemonCommand {
    private static final String DEFAULT_DATA_DIR = "flaredb-data";
    static final int MAX_NODES = 7;
    private static final int MAX_REPLICAS = 3;
    private static final int MAX_PORT = 65_535;

    @Option(
            names = "--nodes",
            paramLabel = "N",
            defaultValue = "1",
            converter = Nodes.class,
            description =
                    "Number of stores, from 1 to 7. With more than one, the PD and each store run as"
                            + " separate processes, and each region has up to 3 replicas. Default: 1.")
    private int nodes;

    @Option(
            names = "--data-dir",
            paramLabel = "DIR",
            defaultValue = DEFAULT_DATA_DIR,
            description =
                    "Data directory; created if it does not exist. Default: "
                            + DEFAULT_DATA_DIR
                            + ".")
    private Path dataDir;

    @Option(
            names = "--pd-addr",
            paramLabel = "HOST:PORT",
            defaultValue = PdOption.DEFAULT,
            converter = Converters.Address.class,
            description =
                    "Address of the PD, which clients connect to; port 0 selects a free port. Default: "
                            + PdOption.DEFAULT
                            + ".")
    private HostAndPort pdAddress;

    @Option(
            names = "--addr",
            paramLabel = "HOST:PORT",
            defaultValue = ServerCommand.DEFAULT_ADDRESS,
            converter = Converters.AdvertisedAddress.class,
            description =
                    "Address of the first store; further stores use the following ports. It is"
                            + " advertised to clients, so it cannot be 0.0.0.0. Port 0 selects free"
                            + " ports. Default: "
                            + ServerCommand.DEFAULT_ADDRESS
                            + ".")
    private HostAndPort address;

    @Mixin private StorageFlags storageFlags;
    @Mixin private InitialRegionsOption initialRegions;
    @Mixin private ReplicationOptions replication;

    @Mixin private StoreDownTimeOption storeDownTime;

    @Override
    protected ExitCode serve(CliEnvironment environment) {
        DevDirectory directory = new DevDirectory(dataDir);
        if (nodes == 1) {
            directory.checkSingleProcessLayout();
            Daemon daemon = new Daemon();
            return daemon.run(environment, () -> startInThisProcess(directory, daemon));
        }
        if (address.port() + nodes - 1 > MAX_PORT) {
            throw new ParameterException(
                    spec.commandLine(),
                    "--addr "
                            + address
                            + " leaves too few ports for "
                            + nodes
                            + " stores; the highest port is "
                            + MAX_PORT);
        }
        directory.checkMultiProcessLayout(nodes);
        Daemon daemon = new Daemon();
        return daemon.run(environment, () -> startProcesses(environment, directory, daemon));
    }

    private Daemon.Servers startInThisProcess(DevDirectory directory, Daemon daemon) {
        ServerEnvironment environment = serverEnvironment(DescriptorBudget.Servers.PD_AND_STORE);
        StoreOptions options =
                replication.applyTo(
                        StoreOptions.defaults()
                                .withEnvironment(environment)
                                .withStorage(storageFlags.storage())
                                .withAllowDataLoss(true) // no other replica could restore the data
                                .withInitialRegions(
                                        new InitialRegions(1, initialRegions.splitKeys())));
        PlacementDriverServer pd =
                PlacementDriverServer.start(
                        pdAddress,
                        directory.pd(),
                        storeDownTime.applyTo(PdOptions.defaults()).withEnvironment(environment),
                        daemon::fail);
        StoreServer store;
        try {
            directory.checkStoreExists(pd.hasStores());
            store =
                    StoreServer.start(
                            directory.onlyStore(),
                            address,
                            List.of(pd.address()),
                            options,
                            daemon::fail);
        } catch (RuntimeException e) {
            pd.close();
            throw e;
        }
        return new Daemon.Servers(
                "flaredb dev ready: pd "
                        + pd.address()
                        + " store "
                        + store.address()
                        + " cluster "
                        + Long.toUnsignedString(pd.clusterId())
                        + " data "
                        + dataDir,
                () -> {
                    store.close(); // requests in flight may still need PD
                    pd.close();
                });
    }

    private Daemon.Servers startProcesses(
            CliEnvironment environment, DevDirectory directory, Daemon daemon) {
        DevCluster cluster =
                new DevCluster(
                        environment,
                        pdAddress,
                        directory.pd(),
                        storeDownTime.arguments(),
                        arguments(environment));
        try {
            for (int i = 0; i < nodes; i++) {
                cluster.startStore(storeAddress(i), directory.store(i + 1), storeArguments());
            }
            cluster.awaitStores();
        } catch (RuntimeException e) {
            cluster.close();
            throw e;
        }
        cluster.exited()
                .thenRun(() -> daemon.fail(new IllegalStateException("all processes have exited")));
        cluster.table().forEach(line -> environment.out().print(line + '\n'));
        return new Daemon.Servers(
                "flaredb dev ready: " + cluster.readyLineFields() + " data " + dataDir,
                cluster::close);
    }

    private HostAndPort storeAddress(int index) {
        return address.port() == 0 ? address : address.withPort(address.port() + index);
    }

    private List<String> storeArguments() {
        List<String> arguments = new ArrayList<>();
        arguments.add("--initial-replicas=" + Math.min(nodes, MAX_REPLICAS));
        arguments.addAll(storageFlags.arguments());
        arguments.addAll(initialRegions.arguments());
        arguments.addAll(replication.arguments());
        return arguments;
    }

    static final class Nodes extends Converters.Count {
        Nodes() {
            super(MAX_NODES);
        }
    }
}

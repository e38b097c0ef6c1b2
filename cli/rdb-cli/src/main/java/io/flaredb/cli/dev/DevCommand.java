package io.flaredb.cli.dev;

import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.EndpointsOption;
import io.flaredb.cli.config.Configuration;
import io.flaredb.cli.config.Setting;
import io.flaredb.cli.daemon.AddressOptions;
import io.flaredb.cli.daemon.Daemon;
import io.flaredb.cli.daemon.DaemonCommand;
import io.flaredb.cli.daemon.EtcdOptions;
import io.flaredb.cli.daemon.InitialRegionsOption;
import io.flaredb.cli.daemon.ReplicationOptions;
import io.flaredb.cli.daemon.SchedulingFlags;
import io.flaredb.cli.daemon.StorageFlags;
import io.flaredb.cli.daemon.WatchFlags;
import io.flaredb.cli.node.InitClient;
import io.flaredb.cli.node.InitCommand;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.UsageException;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.net.HostAndPort;
import io.flaredb.node.DescriptorBudget;
import io.flaredb.node.NodeServer;
import io.flaredb.pd.PdOptions;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Implements {@code flaredb dev}, which runs a complete cluster on one machine. */
@Command(
        name = "dev",
        description = {"Run a local cluster for development: one node, or several with --nodes."})
public final class DevCommand extends DaemonCommand {
    private static final String DEFAULT_DATA_DIR = "flaredb-data";
    static final int MAX_NODES = 7;

    /** The settings that differ between the nodes, or that a node lacks. It receives all others. */
    private static final String NOT_SHARED =
            "nodes|initial-regions|data-dir|audit-log|addr|.*-addr|etcd-.*";

    private static final Duration INIT_TIMEOUT = Duration.ofMinutes(2);

    @AtMost(MAX_NODES)
    @Option(
            names = "--nodes",
            defaultValue = "1",
            description =
                    "Number of nodes, from 1 to 7. With more than one, each runs as a separate process, on consecutive ports from 2379 by default, and each region has up to 3 replicas. Default: 1.")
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
            description =
                    "Listen address of the first node, which clients connect to; port 0 selects a free port. Default: "
                            + EndpointsOption.DEFAULT
                            + ".")
    private @Nullable HostAndPort pdAddress;

    @Mixin private AddressOptions addressOptions;

    @Mixin private StorageFlags storageFlags;
    @Mixin private WatchFlags watchFlags;
    @Mixin private EtcdOptions etcd;
    @Mixin private InitialRegionsOption initialRegions;
    @Mixin private ReplicationOptions replication;

    @Mixin private SchedulingFlags scheduling;

    @Override
    protected void checkOptions() {
        etcd.check();
        DevDirectory directory = new DevDirectory(dataDir);
        if (nodes == 1) {
            directory.checkSingleProcessLayout();
        } else {
            directory.checkMultiProcessLayout(nodes);
        }
    }

    @Override
    protected Daemon.Servers start(Configuration configuration, Daemon daemon) {
        DevDirectory directory = new DevDirectory(dataDir);
        return nodes == 1
                ? startInThisProcess(addresses(), directory, daemon)
                : startProcesses(configuration, directory, daemon);
    }

    @Override
    protected EtcdOptions etcdOptions() {
        return etcd;
    }

    @Override
    protected List<ServerAddress> addresses() {
        if (nodes > 1) {
            return nodeAddresses();
        }
        ServerAddress given = addressOptions.address(EndpointsOption.DEFAULT);
        ServerAddress first = pdAddress(given);
        if (!addressOptions.isGiven()) {
            return List.of(first);
        }
        return given.listen().equals(first.listen()) ? List.of(given) : List.of(first, given);
    }

    /** Serves everything at each address, and advertises the last one. */
    private Daemon.Servers startInThisProcess(
            List<ServerAddress> addresses, DevDirectory directory, Daemon daemon) {
        ServerEnvironment environment = serverEnvironment(DescriptorBudget.Servers.NODE);
        StoreOptions options =
                replication.applyTo(
                        StoreOptions.defaults()
                                .withEnvironment(environment)
                                .withStorage(storageFlags.storage(memoryBytes))
                                .withWatchLimits(watchFlags.limits())
                                .withInitialRegions(
                                        new InitialRegions(1, initialRegions.splitKeys())));
        NodeServer server =
                NodeServer.startAlone(
                        directory.singleProcess(),
                        addresses.getLast(),
                        options,
                        scheduling.applyTo(PdOptions.defaults()).withEnvironment(environment),
                        daemon::fail);
        ServerAddress first =
                addresses.size() == 1
                        ? server.addresses()
                        : server.listenAlso(addresses.getFirst());
        EtcdOptions.Started etcdServers = etcd.start(server.store(), server::close);
        printConsoleUrl(httpAddress());
        return started(
                "pd %s store %s cluster %s%s"
                        .formatted(
                                first.advertised(),
                                server.address(),
                                Long.toUnsignedString(server.clusterId()),
                                etcdServers.describe()),
                List.of(server.address(), server.addresses().local()),
                dataDir,
                () -> etcdServers.close(server::close));
    }

    /** Returns the first address. On all interfaces, it advertises the host of the other one. */
    private ServerAddress pdAddress(ServerAddress store) {
        HostAndPort listen = pdAddress;
        if (listen == null) {
            listen = HostAndPort.parse(EndpointsOption.DEFAULT);
            if (store.listen().isWildcard()) {
                listen = store.listen().withPort(listen.port());
            }
        }
        return listen.isWildcard()
                ? new ServerAddress(listen, store.advertised().withPort(listen.port()))
                : ServerAddress.of(listen);
    }

    /**
     * With both --pd-addr and another address option, the latter applies from the second node on.
     */
    private List<ServerAddress> nodeAddresses() {
        ServerAddress given = addressOptions.address(EndpointsOption.DEFAULT);
        DevAddresses addresses = new DevAddresses();
        try {
            if (pdAddress != null && addressOptions.isGiven()) {
                addresses.add(pdAddress(given), 1);
                addresses.add(given, nodes - 1);
            } else {
                addresses.add(pdAddress != null ? pdAddress(given) : given, nodes);
            }
        } catch (IllegalArgumentException e) {
            throw new UsageException(String.valueOf(e.getMessage()), e);
        }
        return addresses.all();
    }

    private Daemon.Servers startProcesses(
            Configuration configuration, DevDirectory directory, Daemon daemon) {
        CliEnvironment environment = CliEnvironment.of(spec);
        List<ServerAddress> addresses = nodeAddresses();
        List<String> arguments = nodeArguments(configuration, addresses);
        List<String> httpArguments = IntStream.range(0, nodes).mapToObj(http::argument).toList();
        List<List<String>> etcdArguments =
                IntStream.range(0, nodes).mapToObj(this::etcdArguments).toList();
        int replicas = Math.min(nodes, InitCommand.DEFAULT_REPLICAS);
        int pdMembers = replicas == InitCommand.DEFAULT_REPLICAS ? replicas : 1;
        InitClient init =
                new InitClient(
                        addresses.stream().map(ServerAddress::local).toList(),
                        connectionOfInit(),
                        INIT_TIMEOUT,
                        _ -> {});
        DevCluster cluster = new DevCluster(environment);
        try {
            for (int i = 0; i < nodes; i++) {
                List<String> own = new ArrayList<>(arguments);
                own.add(httpArguments.get(i));
                own.addAll(etcdArguments.get(i));
                own.addAll(logOptions.auditArguments("node-" + (i + 1)));
                cluster.startNode(addresses.get(i), directory.node(i + 1), own);
            }
            cluster.awaitNodes(() ->
                    init.initIfNew(
                            new InitialRegions(replicas, initialRegions.splitKeys()), pdMembers));
        } catch (RuntimeException e) {
            cluster.close();
            throw e;
        }
        cluster.exited()
                .thenRun(() -> daemon.fail(new IllegalStateException("all processes have exited")));
        cluster.table().lines().forEach(line -> environment.out().print(line + '\n'));
        printConsoleUrl(cluster.httpAddresses().split(",")[0]);
        return new Daemon.Servers(
                readyLine(cluster.readyLineFields(), cluster.httpAddresses(), dataDir),
                cluster::close);
    }

    /** Gives the nodes consecutive ports for each key space. */
    private List<String> etcdArguments(int node) {
        return etcd.arguments(first -> DevAddresses.offset(first, node, nodes));
    }

    /**
     * Uses stderr, because scripts parse stdout. With a JSON log, only the ready line has the
     * address.
     */
    private void printConsoleUrl(String httpAddress) {
        if (logOptions.isJson()) {
            return;
        }
        http.consoleUrl(httpAddress, security.channelCredentials() != null)
                .ifPresent(url ->
                        CliEnvironment.of(spec)
                                .err()
                                .print("flaredb: web console at " + url + '\n'));
    }

    /** With TLS, this process authenticates with the node certificate. */
    private FlareDbOptions connectionOfInit() {
        var credentials = security.channelCredentials();
        return credentials == null
                ? FlareDbOptions.defaults()
                : FlareDbOptions.defaults().withCredentials(credentials);
    }

    private static List<String> nodeArguments(
            Configuration configuration, List<ServerAddress> addresses) {
        List<String> arguments = new ArrayList<>();
        for (Setting setting : configuration.settings()) {
            if (setting.layer() != Setting.Layer.DEFAULT
                    && !setting.key().name().matches(NOT_SHARED)) {
                arguments.add(setting.key().flag() + '=' + setting.value());
            }
        }
        arguments.add(
                addresses.stream()
                        .map(address -> address.advertised().toString())
                        .collect(Collectors.joining(",", "--join=", "")));
        arguments.add("--replace"); // lets a user try the loss of a disk by deleting a directory

        return arguments;
    }
}

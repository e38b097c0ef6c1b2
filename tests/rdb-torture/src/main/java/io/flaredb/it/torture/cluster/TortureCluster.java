package io.flaredb.it.torture.cluster;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.it.fault.VirtualNetwork;
import io.flaredb.it.process.Cli;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.torture.TortureOptions;
import io.flaredb.it.torture.workload.KeyPool;
import io.grpc.ChannelCredentials;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * The cluster under test: node processes and their clients. There is one node more than a region
 * has replicas, so the schedulers have work to do and a lost node can be replaced.
 *
 * <p>Confined to the main thread of the run, except where noted.
 */
public final class TortureCluster implements AutoCloseable {
    /** Log entries between compactions. The value is low, so that snapshots are sent often. */
    private static final int SNAPSHOT_COUNT = 500;

    /** Row cache sizes. Every second server has no row cache, so its reads reach RocksDB. */
    private static final List<String> ROW_CACHE_SIZES = List.of("0", "1MiB");

    /** Longer than most faults, but not all, so the repair scheduler also races with restarts. */
    private static final String MAX_STORE_DOWN_TIME = "12s";

    private final MachineFactory factory;
    private final List<Machine> servers = new ArrayList<>();
    private final Map<String, FlareDb> clients = new LinkedHashMap<>();
    private final String endpoints;
    private final @Nullable TortureCredentials credentials; // null without TLS
    private final FlareDb operator;
    private final FlareDb maintenance;
    private final ReplicaPlacement placement;
    private final PdGroup pd;
    private final int regions;
    private final int replicas;
    private boolean keepData = true;

    /** Creates the machines without starting them. */
    public TortureCluster(TortureOptions options, Path directory) throws IOException {
        regions = options.regions();
        replicas = options.servers();
        factory = new MachineFactory(options, directory, replicas + 1);
        endpoints =
                IntStream.range(0, replicas)
                        .mapToObj(factory::address)
                        .collect(Collectors.joining(","));
        credentials = options.tls() ? new TortureCredentials(directory.resolve("certs")) : null;
        List<String> arguments = new ArrayList<>(List.of("node", "--join", endpoints));
        arguments.add("--replace"); // a wiped node returns at its former address
        arguments.add("--max-store-down-time=" + MAX_STORE_DOWN_TIME);
        arguments.add("--block-cache-size=1MiB");
        arguments.add("--write-buffer-size=64KiB"); // produces many SST files and compactions

        arguments.add("--read-mode=" + options.readMode());
        arguments.add("--snapshot-count=" + SNAPSHOT_COUNT);
        arguments.add("--session-ttl=30s"); // makes idle sessions expire
        arguments.add("--watch-history-age=" + TortureOptions.WATCH_HISTORY_AGE.toSeconds() + "s");
        for (int i = 0; i <= replicas; i++) {
            List<String> own = new ArrayList<>(arguments);
            own.add("--etcd-addr=" + factory.etcdAddress(i));
            own.add("--row-cache-size=" + ROW_CACHE_SIZES.get(i % ROW_CACHE_SIZES.size()));
            if (credentials != null) {
                own.addAll(credentials.nodeFlags(factory.address(i)));
            }
            servers.add(factory.node(i, own));
        }
        FlareDbOptions root =
                credentials == null
                        ? FlareDbOptions.defaults()
                        : FlareDbOptions.defaults()
                                .withCredentials(credentials.root().channelCredentials());
        operator = connect("operator", endpoints, root.withTimeout(Duration.ofSeconds(5)));
        maintenance = connect("maintenance", endpoints, root.withTimeout(Duration.ofSeconds(15)));
        placement = new ReplicaPlacement(operator, servers);
        pd = new PdGroup(servers, replicas == 5 ? 5 : 3, root.credentials());
    }

    /** Creates the cluster, adds the last node to it, and waits until all nodes are ready. */
    public void start() {
        List<Machine> initial = servers.subList(0, replicas);
        initial.forEach(machine -> machine.node().launch());
        List<String> init =
                new ArrayList<>(
                        List.of(
                                "init",
                                "--timeout=2m",
                                "--replicas=" + replicas,
                                "--pd-members=" + pd.size()));
        if (regions > 1) {
            init.add("--initial-regions=" + String.join(",", KeyPool.splits(regions)));
        }
        if (credentials != null) {
            init.addAll(credentials.root().flags());
        }
        ProcessResult result = new Cli(endpoints).run(init.toArray(String[]::new));
        if (result.exitCode() != 0) {
            throw new IllegalStateException("init failed: " + result);
        }
        servers.getLast().node().launch();
        for (Machine machine : servers) {
            Optional<ProcessResult> ended = machine.node().awaitReady();
            if (ended.isPresent()) {
                throw new IllegalStateException(machine + " did not start: " + ended.get());
            }
        }
        if (credentials != null) {
            FlareDbOptions root =
                    FlareDbOptions.defaults()
                            .withCredentials(credentials.root().channelCredentials());
            try (FlareDb db = FlareDb.connect(endpoints, root.withTimeout(Duration.ofMinutes(1)))) {
                credentials.createUser(db.auth());
            }
        }
    }

    /** Returns the certificates and tokens, which exist only in a run with TLS. */
    public TortureCredentials credentials() {
        return Objects.requireNonNull(credentials, "this run has no TLS");
    }

    public PdGroup pd() {
        return pd;
    }

    public List<Machine> servers() {
        return servers;
    }

    public boolean hasNetwork() {
        return factory.hasNetwork();
    }

    /** Returns the test network, which exists only if network faults are enabled. */
    public VirtualNetwork network() {
        return factory.network();
    }

    public int regions() {
        return regions;
    }

    /** Returns the number of replicas of each region while no fault is active. */
    public int replicas() {
        return replicas;
    }

    /** Returns the client for administrative operations. */
    public FlareDb operator() {
        return operator;
    }

    /** Like {@link #operator}, with a timeout that allows for the compaction of a store. */
    public FlareDb maintenance() {
        return maintenance;
    }

    /** Returns the server that has corrupt data, if any. Thread-safe. */
    public Optional<Machine> corruptServer() {
        return servers.stream().filter(Machine::hasCorruptData).findFirst();
    }

    /** Returns whether the error came from the server that has corrupt data. Thread-safe. */
    public boolean isFromCorruptServer(CorruptionException failure) {
        return corruptServer().stream()
                .anyMatch(each ->
                        String.valueOf(failure.getMessage())
                                .contains(each.node().spec().address()));
    }

    public ReplicaPlacement placement() {
        return placement;
    }

    /** Returns all clients by description, including those of the workload. */
    public Map<String, FlareDb> clients() {
        return clients;
    }

    /** Creates a client that is closed with the cluster. Its name must be unique. */
    public FlareDb client(String name, Duration timeout) {
        return connect(name, endpoints, nextClientOptions(timeout));
    }

    /**
     * Like {@link #client}, but the client connects only to the given node and the next one, which
     * forward its requests. One of the two remains if a fault affects one node.
     */
    public FlareDb forwardingClient(String name, int node, Duration timeout) {
        String addresses =
                factory.address(node % servers.size())
                        + ","
                        + factory.address((node + 1) % servers.size());
        return connect(name, addresses, nextClientOptions(timeout).withEndpointsOnly(true));
    }

    /** Opens a gRPC channel to each node. The caller must close them. */
    public List<ManagedChannel> openChannels() {
        return openChannels(factory::address, false);
    }

    /** Like {@link #openChannels()}, for the etcd ports. */
    public List<ManagedChannel> openEtcdChannels(boolean asRoot) {
        return openChannels(factory::etcdAddress, asRoot);
    }

    private List<ManagedChannel> openChannels(IntFunction<String> address, boolean asRoot) {
        ChannelCredentials user =
                credentials == null
                        ? InsecureChannelCredentials.create()
                        : credentials.certificate(asRoot);
        return IntStream.range(0, servers.size())
                .mapToObj(node -> Grpc.newChannelBuilder(address.apply(node), user).build())
                .toList();
    }

    /** Returns a thread-safe source of clients, each of which its user must close. */
    public Supplier<FlareDb> connector(Duration timeout) {
        FlareDbOptions options = nextClientOptions(timeout);
        return () -> FlareDb.connect(endpoints, options);
    }

    private FlareDbOptions nextClientOptions(Duration timeout) {
        FlareDbOptions options =
                credentials == null ? FlareDbOptions.defaults() : credentials.nextClient();
        return options.withTimeout(timeout);
    }

    private FlareDb connect(String name, String addresses, FlareDbOptions options) {
        FlareDb client = FlareDb.connect(addresses, options);
        clients.put(
                "%s client %s".formatted(options.endpointsOnly() ? "forwarding" : "direct", name),
                client);
        return client;
    }

    /**
     * Selects a running server, with a bias toward the leaders of the PD and of regions.
     *
     * @return empty if no server is running
     */
    public Optional<Machine> anyServer(RandomGenerator random) {
        int role = random.nextInt(3);
        int region = random.nextInt(regions);
        int any = random.nextInt(servers.size());
        Optional<Machine> leader =
                switch (role) {
                    case 0 -> pd.leader();
                    case 1 -> leader(region);
                    default -> Optional.empty();
                };
        if (leader.isPresent()) {
            return leader;
        }
        for (int i = 0; i < servers.size(); i++) {
            Machine server = servers.get((any + i) % servers.size());
            if (server.isRunning()) {
                return Optional.of(server);
            }
        }
        return Optional.empty();
    }

    private Optional<Machine> leader(int region) {
        try {
            RegionInfo info = operator.cluster().regions().get(region);
            return servers.stream()
                    .filter(Machine::isRunning)
                    .filter(server -> info.leaderStoreId().orElse(0) == server.node().storeId())
                    .findFirst();
        } catch (FlareDbException pdUnavailable) {
            return Optional.empty();
        }
    }

    /** Closes the clients and stops all processes, after which their logs are complete. */
    public void stop() {
        clients.values().forEach(FlareDb::close);
        servers.forEach(machine -> machine.node().close());
    }

    /** Lets {@link #close} discard the data on temporary disks. */
    public void discardData() {
        keepData = false;
    }

    @Override
    public void close() {
        clients.values().forEach(FlareDb::close);
        closeMachines();
    }

    /** Like {@link #close}, but leaves the clients open, because they may be blocked. */
    public void closeMachines() {
        servers.forEach(machine -> machine.node().close());
        if (keepData) {
            servers.forEach(Machine::keepData);
        }
        servers.forEach(Machine::close);
        factory.close();
    }
}

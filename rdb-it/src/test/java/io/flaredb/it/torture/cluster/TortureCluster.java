package io.flaredb.it.torture.cluster;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.it.fault.VirtualNetwork;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.torture.TortureOptions;
import io.flaredb.it.torture.nemesis.FaultType;
import io.flaredb.it.torture.workload.KeyPool;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.random.RandomGenerator;

/**
 * The cluster under test: a PD process, server processes, and their clients.
 *
 * <p>Confined to the main thread of the run, except where noted.
 */
public final class TortureCluster implements AutoCloseable {
    /** Log entries between compactions. The value is low, so that snapshots are sent often. */
    public static final int SNAPSHOT_COUNT = 500;

    /** Row cache sizes. Every second server has no row cache, so its reads reach RocksDB. */
    private static final List<String> ROW_CACHE_SIZES = List.of("0", "1MiB");

    private final MachineFactory factory;
    private final Machine pd;
    private final List<Machine> servers = new ArrayList<>();
    private final List<FlareDb> clients = new ArrayList<>();
    private final FlareDb operator;
    private final int regions;
    private final int replicas;
    private boolean keepData = true;

    /** Creates the machines without starting them. */
    public TortureCluster(TortureOptions options, Path directory) throws IOException {
        regions = options.regions();
        replicas = options.servers();
        // Membership faults need a spare server.
        int servers = options.servers() + (options.faults().contains(FaultType.MEMBERSHIP) ? 1 : 0);
        factory = new MachineFactory(options, directory, servers + 1);
        pd = factory.pd(servers);
        List<String> arguments = new ArrayList<>();
        arguments.addAll(
                List.of("server", "--block-cache-size=1MiB", "--pd", pd.node().spec().address()));
        arguments.add("--write-buffer-size=64KiB"); // produces many SST files and compactions
        arguments.add("--initial-replicas=" + replicas);
        arguments.add("--read-mode=" + options.readMode());
        arguments.add("--snapshot-count=" + SNAPSHOT_COUNT);
        arguments.add("--session-ttl=30s"); // makes idle sessions expire
        if (regions > 1) {
            arguments.add("--initial-regions=" + String.join(",", KeyPool.splits(regions)));
        }
        for (int i = 0; i < servers; i++) {
            List<String> own = new ArrayList<>(arguments);
            own.add("--row-cache-size=" + ROW_CACHE_SIZES.get(i % ROW_CACHE_SIZES.size()));
            this.servers.add(factory.server(i, own));
        }
        operator = client(Duration.ofSeconds(5));
    }

    /** Starts the PD and the servers, and waits until they are ready. */
    public void start() {
        start(List.of(pd));
        start(servers.subList(0, replicas)); // these get the bootstrap regions
        start(servers.subList(replicas, servers.size()));
    }

    private static void start(List<Machine> machines) {
        machines.forEach(machine -> machine.node().launch());
        for (Machine machine : machines) {
            Optional<ProcessResult> ended = machine.node().awaitReady();
            if (ended.isPresent()) {
                throw new IllegalStateException(machine + " did not start: " + ended.get());
            }
        }
    }

    public Machine pd() {
        return pd;
    }

    public List<Machine> servers() {
        return servers;
    }

    /** Returns all machines in start order, with the PD first. */
    public List<Machine> machines() {
        List<Machine> machines = new ArrayList<>();
        machines.add(pd);
        machines.addAll(servers);
        return machines;
    }

    /** Returns the test network, which exists only if partition faults are enabled. */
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
        return new ReplicaPlacement(operator, servers);
    }

    /** Returns all clients, including those of the workload. */
    public List<FlareDb> clients() {
        return clients;
    }

    /** Creates a client that is closed with the cluster. */
    public FlareDb client(Duration timeout) {
        FlareDb client =
                FlareDb.connect(
                        pd.node().spec().address(), FlareDbOptions.defaults().withTimeout(timeout));
        clients.add(client);
        return client;
    }

    /**
     * Selects a running server, with a bias toward region leaders.
     *
     * @return empty if no server is running
     */
    public Optional<Machine> anyServer(RandomGenerator random) {
        boolean leading = random.nextBoolean();
        int region = random.nextInt(regions);
        int any = random.nextInt(servers.size());
        Optional<Machine> leader = leading && pd.isStarted() ? leader(region) : Optional.empty();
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
        clients.forEach(FlareDb::close);
        machines().forEach(machine -> machine.node().close());
    }

    /** Lets {@link #close} discard the data on temporary disks. */
    public void discardData() {
        keepData = false;
    }

    @Override
    public void close() {
        stop();
        if (keepData) {
            servers.forEach(Machine::keepData);
        }
        machines().forEach(Machine::close);
        factory.close();
    }
}

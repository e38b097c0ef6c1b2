package io.flaredb.it.torture.cluster;

import io.flaredb.it.fault.DiskErrors;
import io.flaredb.it.fault.FakeClock;
import io.flaredb.it.fault.SmallDisk;
import io.flaredb.it.fault.SyncWatch;
import io.flaredb.it.fault.VirtualNetwork;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.it.torture.Torture;
import io.flaredb.it.torture.TortureOptions;
import io.flaredb.it.torture.cluster.Machine.Hardware;
import io.flaredb.it.torture.nemesis.FaultType;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** Creates machines with the fault injectors that the selected fault types need. */
final class MachineFactory implements AutoCloseable {
    /**
     * JVM options for a small footprint and a fast start, since several clusters may share a host.
     * The deadline queues get their minimum size, so that they overflow.
     */
    private static final Map<String, String> ENVIRONMENT =
            Map.of(
                    NodeSpec.JAVA_OPTS,
                    "-Xmx384m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dflaredb.expiry.budgetBytes=0",
                    "FLAREDB_LOG_LEVEL",
                    "info");

    private static final int PORT = 20_160;

    /** A server reserves a quarter of a small disk and needs about 100 MiB for itself. */
    private static final int DISK_MIB = 512;

    private final Path directory;
    private final Path logs;
    private final Set<FaultType> faults;
    private final List<String> addresses;
    private final List<String> etcdAddresses;
    private final @Nullable VirtualNetwork network; // null if all processes use loopback

    /**
     * Creates the factory and, for network faults, the test network.
     *
     * @param directory parent of the data directories
     * @param machines total number of machines
     */
    MachineFactory(TortureOptions options, Path directory, int machines) {
        this.directory = directory;
        this.logs = options.report().resolve(Torture.LOGS);
        this.faults = options.faults();
        VirtualNetwork created =
                faults.stream().anyMatch(FaultType::needsNetwork)
                        ? VirtualNetwork.create(machines)
                        : null;
        this.network = created;
        this.addresses = allocate(created, machines, PORT);
        this.etcdAddresses = allocate(created, machines, PORT + 1);
    }

    private static List<String> allocate(@Nullable VirtualNetwork network, int machines, int port) {
        return IntStream.range(0, machines)
                .mapToObj(i ->
                        network == null ? PortAllocator.address() : network.host(i) + ":" + port)
                .toList();
    }

    /**
     * Creates a stopped node.
     *
     * @param number unique index, from 0
     * @param arguments command line for {@code flaredb}
     */
    Machine node(int number, List<String> arguments) throws IOException {
        String name = "node-" + number;
        Optional<SmallDisk> disk =
                faults.contains(FaultType.DISK_FULL)
                        ? Optional.of(SmallDisk.mount(directory.resolve(name), DISK_MIB))
                        : Optional.empty();

        // Keep preload libraries and control files off the disk that fails.
        Path tools = Files.createDirectories(directory.resolve(name + ".tools"));
        Path data = disk.map(SmallDisk::mountPoint).orElse(directory).resolve(name);
        Hardware hardware =
                new Hardware(
                        faults.contains(FaultType.POWER)
                                ? Optional.of(SyncWatch.compile(tools))
                                : Optional.empty(),
                        faults.contains(FaultType.CLOCK)
                                ? Optional.of(FakeClock.create(tools))
                                : Optional.empty(),
                        faults.contains(FaultType.IO_ERROR)
                                ? Optional.of(DiskErrors.create(tools, data))
                                : Optional.empty(),
                        disk);
        NodeSpec place = place(number, data).with(ENVIRONMENT);
        // Preload the error injector first, so that the fsync tracker sees only successful calls.
        place = with(place, hardware.diskErrors().map(DiskErrors::environment));
        place = with(place, hardware.watch().map(SyncWatch::environment));
        place = with(place, hardware.clock().map(FakeClock::environment));
        return new Machine(
                number, new Node(name, place, arguments, logs.resolve(name + ".log")), hardware);
    }

    /** Returns the address of the machine with this index. */
    String address(int number) {
        return addresses.get(number);
    }

    String etcdAddress(int number) {
        return etcdAddresses.get(number);
    }

    private NodeSpec place(int number, Path data) {
        return NodeSpec.at(
                data, address(number), network == null ? List.of() : network.commandPrefix(number));
    }

    private static NodeSpec with(NodeSpec place, Optional<Map<String, String>> environment) {
        return environment.map(place::with).orElse(place);
    }

    boolean hasNetwork() {
        return network != null;
    }

    VirtualNetwork network() {
        if (network == null) {
            throw new IllegalStateException("this run has no test network");
        }
        return network;
    }

    @Override
    public void close() {
        if (network != null) {
            network.close();
        }
    }
}

package io.flaredb.raft.testing;

import io.flaredb.net.HostAndPort;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.group.JRaftGroup;
import io.flaredb.raft.group.JRaftHost;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.engine.StorageEngine;
import io.grpc.BindableService;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.LongSupplier;
import java.util.function.UnaryOperator;

/** A store with a real storage engine and a gRPC server on the loopback interface. */
public final class TestStore implements AutoCloseable {
    public static final StorageOptions SMALL = new StorageOptions(8 << 20, 1 << 20, 1 << 20);

    final long id;
    public final StorageEngine engine;
    public final JRaftHost host;
    public final RpcServer server;
    public final MeterRegistry metrics = new SimpleMeterRegistry();
    public final List<Throwable> fatal = new CopyOnWriteArrayList<>();
    final Map<RegionId, JRaftGroup<Long>> groups = new ConcurrentHashMap<>();
    private final Map<RegionId, PutStateMachine> machines = new ConcurrentHashMap<>();

    /** The clock by which the store measures the time since it has heard from a leader. */
    public volatile LongSupplier voteClock = System::nanoTime;

    /** Opens a store and registers its address in {@code addresses}, which all stores share. */
    public TestStore(Path dir, RaftOptions options, Map<Long, HostAndPort> addresses) {
        this(dir, options, addresses, UnaryOperator.identity());
    }

    /** Opens a store that serves a wrapper of its Raft service. */
    TestStore(
            Path dir,
            RaftOptions options,
            Map<Long, HostAndPort> addresses,
            UnaryOperator<BindableService> wrapper) {
        id = options.storeId();
        engine = StorageEngine.open(dir, SMALL);
        host =
                new JRaftHost(
                        engine,
                        options,
                        addresses::get,
                        InsecureChannelCredentials.create(),
                        fatal::add,
                        () -> voteClock.getAsLong());
        host.publishMetrics(ServerEnvironment.DEFAULT.withMeterRegistry(metrics));
        server =
                RpcServer.start(
                        new HostAndPort("127.0.0.1", 0),
                        InsecureServerCredentials.create(),
                        List.of(wrapper.apply(host.service())),
                        Duration.ofMillis(100));
        addresses.put(id, server.address());
    }

    public JRaftGroup<Long> start(RegionId region, long peerId, RaftConfiguration initial) {
        return start(region, peerId, initial, new PutStateMachine(region, engine));
    }

    public JRaftGroup<Long> start(
            RegionId region, long peerId, RaftConfiguration initial, PutStateMachine machine) {
        JRaftGroup<Long> group = host.start(region, peerId, initial, machine);
        machines.put(region, machine);
        groups.put(region, group);
        return group;
    }

    public PutStateMachine machine(RegionId region) {
        PutStateMachine machine = machines.get(region);
        if (machine == null) {
            throw new IllegalArgumentException("no region " + region + " on store " + id);
        }
        return machine;
    }

    /**
     * Returns the metadata received with the last snapshot, or an empty array if none was
     * installed.
     */
    public byte[] receivedMetadata(RegionId region) {
        return machine(region).receivedMetadata;
    }

    @Override
    public void close() {
        host.close();
        server.close();
        engine.close();
    }
}

package io.flaredb.it.simulation.contract;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.net.HostAndPort;
import io.flaredb.raft.HostRole;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.RaftTiming;
import io.flaredb.raft.group.JRaftGroup;
import io.flaredb.raft.group.JRaftHost;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.rpc.RpcServer;
import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.NodeManager;
import io.flaredb.shaded.jraft.util.RepeatedTimer;
import io.flaredb.storage.engine.StorageEngine;
import io.grpc.BindableService;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.grpc.ServerInterceptors;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.Lock;
import java.util.function.BooleanSupplier;
import org.assertj.core.util.introspection.FieldSupport;
import org.awaitility.Awaitility;
import org.junit.platform.commons.support.ReflectionSupport;

/** Runs SOFAJRaft on real threads, with gRPC on the loopback interface. */
final class JRaftDriver implements RaftDriver {
    private static final Duration ELECTION_TIMEOUT = Duration.ofMillis(300);
    private static final Duration NEVER = Duration.ofHours(1);

    private record Store(StorageEngine engine, JRaftHost host, RpcServer server) {}

    private final Path directory;
    private final long clusterId = ThreadLocalRandom.current().nextLong(1, Long.MAX_VALUE);
    private final RequestFilter filter = new RequestFilter();
    private final Map<Long, HostAndPort> addresses = new ConcurrentHashMap<>();
    private final Map<Long, Store> stores = new HashMap<>();
    private final Map<Long, JRaftGroup<Long>> groups = new HashMap<>();
    private final List<Throwable> fatal = new CopyOnWriteArrayList<>();

    JRaftDriver(Path directory) {
        this.directory = directory;
    }

    private Store store(long id) {
        return stores.computeIfAbsent(id, this::open);
    }

    private Store open(long id) {
        StorageEngine engine = StorageEngine.open(directory.resolve("store" + id), STORAGE);
        JRaftHost host =
                JRaftHost.open(
                        engine,
                        new RaftOptions(
                                clusterId,
                                id,
                                RaftTiming.of(ELECTION_TIMEOUT),
                                1_000_000,
                                HostRole.STORE),
                        addresses::get,
                        InsecureChannelCredentials.create(),
                        fatal::add);
        BindableService filtered = () -> ServerInterceptors.intercept(host.service(), filter);
        RpcServer server =
                RpcServer.start(
                        new HostAndPort("127.0.0.1", 0),
                        InsecureServerCredentials.create(),
                        List.of(filtered),
                        Duration.ofMillis(10));
        addresses.put(id, server.address());
        return new Store(engine, host, server);
    }

    @Override
    public StorageEngine engine(long store) {
        return store(store).engine();
    }

    /** The node starts with the short timeout, from which it derives its heartbeat interval. */
    @Override
    public RaftGroup<Long> start(long store, RaftConfiguration initial, RecordingMachine machine) {
        JRaftGroup<Long> group = store(store).host().start(REGION, store, initial, machine);
        groups.put(store, group);
        setTimeoutsEnabled(store, false);
        return group;
    }

    private Node node(long store) {
        return NodeManager.getInstance()
                .get(
                        PeerIdCodec.groupId(clusterId, REGION),
                        PeerIdCodec.of(new RaftPeer(store, store)));
    }

    private <T> T field(long store, String name, Class<T> type) {
        return FieldSupport.extraction().fieldValue(name, type, node(store));
    }

    @Override
    public void setTimeoutsEnabled(long store, boolean enabled) {
        if (enabled) {
            filter.candidates.add(store);
        } else {
            filter.candidates.remove(store);
        }
        int millis = (int) (enabled ? ELECTION_TIMEOUT : NEVER).toMillis();
        node(store).resetElectionTimeoutMs(millis);
        field(store, "voteTimer", RepeatedTimer.class).reset(millis);
    }

    /** With a short timeout, a pause could also make the leader step down. */
    @Override
    public void timeOutTransfer(long store) {
        Node node = node(store);
        Object transfer = field(store, "stopTransferArg", Object.class);
        ReflectionSupport.invokeMethod(
                ReflectionSupport.findMethod(
                                node.getClass(), "onTransferTimeout", transfer.getClass())
                        .orElseThrow(),
                node,
                transfer);
    }

    @Override
    public void setIsolated(long store, boolean isolated) {
        if (isolated) {
            filter.isolated.add(store);
        } else {
            filter.isolated.remove(store);
        }
    }

    @Override
    public void acceptEntriesThrough(long store, long index) {
        filter.maxAcceptedIndexes.put(store, index);
    }

    @Override
    public void whileApplyStalls(long store, Runnable action) {
        JRaftGroup<Long> group = Objects.requireNonNull(groups.get(store));
        long index = engine(store).raftLogs().log(REGION).lastIndex() + 1;
        CompletableFuture<Boolean> resumed = new CompletableFuture<>();
        ((RecordingMachine) group.machine()).resumed = resumed;
        try {
            groups.values().stream()
                    .filter(JRaftGroup::isElected)
                    .forEach(leader -> leader.propose("stall".getBytes(UTF_8)));
            await(() -> group.applyingIndex() >= index);
            action.run();
        } finally {
            resumed.complete(true);
        }
    }

    @Override
    public void whileAppendsStall(long store, Runnable action) {
        Lock lock = field(store, "writeLock", Lock.class);
        lock.lock();
        try {
            // The lock is reentrant, and a proposer may append its own entry.
            CompletableFuture.runAsync(action, task -> Thread.ofPlatform().start(task)).join();
        } finally {
            lock.unlock();
        }
    }

    @Override
    public void await(BooleanSupplier condition) {
        Awaitility.await()
                .dontCatchUncaughtExceptions()
                .atMost(Duration.ofSeconds(60))
                .pollInSameThread()
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(5))
                .until(condition::getAsBoolean);
    }

    @Override
    public void close() {
        for (Store store : stores.values()) {
            store.host().close();
            store.server().close();
            store.engine().close();
        }
        assertThat(fatal).isEmpty();
    }
}

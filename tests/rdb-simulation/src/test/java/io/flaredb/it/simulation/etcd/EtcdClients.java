package io.flaredb.it.simulation.etcd;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.mvcc.EtcdMemory;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.LeaseTimeToLiveRequest;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.world.World;
import io.flaredb.kv.extension.ExtensionExecutors;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** The clients of one key space. Each seed has its own mix of requests, watches and snapshots. */
public final class EtcdClients {
    private final World world;
    private final EtcdModel model;
    private final EtcdEndpoints endpoints;
    private final EtcdRequestGenerator generator;
    private final RequestClient requests;
    private final SnapshotSaver snapshots;
    private final List<WatchClient> watches = new ArrayList<>();
    private final List<Supplier<CompletableFuture<?>>> operations = new ArrayList<>();
    private final int maxConcurrent;
    private boolean stopped;

    /** Other requests would replace the huge values before they are read. */
    private boolean isWritingHugeValues;

    /**
     * @param keys in ascending order
     */
    public EtcdClients(SimulatedCluster cluster, List<ByteString> keys) {
        world = cluster.world;
        // The stores of earlier seeds have ended without releasing their reservations.
        EtcdMemory.LARGE_REQUESTS.newReservation("").add(-EtcdMemory.LARGE_REQUESTS.usedBytes());
        model = new EtcdModel(world);
        var stateMachine =
                new ObservedStateMachine(cluster, model, keys.size(), this::onPendingWrite);
        ExtensionExecutors.INTERCEPTOR.set(_ -> stateMachine);
        endpoints = new EtcdEndpoints(cluster);
        boolean usesLeases = world.chance(0.6);
        generator = new EtcdRequestGenerator(world, model, keys, usesLeases);
        requests = new RequestClient(world, model, endpoints);
        snapshots = new SnapshotSaver(world, model, endpoints);
        maxConcurrent = (int) world.between(3, 40);
        addKvOperations();
        if (usesLeases) {
            addLeaseOperations();
        }
    }

    private void addKvOperations() {
        add(2, 10, () -> requests.write(KVGrpc.getPutMethod(), generator.put()));
        add(0, 4, () -> requests.write(KVGrpc.getDeleteRangeMethod(), generator.deletion()));
        add(0, 10, () -> requests.write(KVGrpc.getTxnMethod(), generator.txn()));
        add(
                generator.hasManyKeys() ? 1 : 0,
                2,
                () -> requests.write(KVGrpc.getTxnMethod(), generator.fill()));
        add(
                1,
                8,
                () ->
                        requests.range(
                                generator.range().setSerializable(world.chance(0.25)).build()));
        add(
                0,
                2,
                () ->
                        requests.write(
                                KVGrpc.getCompactMethod(),
                                CompactionRequest.newBuilder()
                                        .setRevision(generator.revision())
                                        .setPhysical(world.chance(0.4))
                                        .build()));
    }

    private void addLeaseOperations() {
        long maxTtl = world.between(3, 15);
        add(
                1,
                2,
                () ->
                        requests.grant(
                                LeaseGrantRequest.newBuilder()
                                        .setID(world.chance(0.1) ? 0 : generator.anyLeaseId())
                                        .setTTL(world.random().nextLong(1, maxTtl))
                                        .build()));
        add(
                0,
                1,
                () ->
                        requests.write(
                                LeaseGrpc.getLeaseRevokeMethod(),
                                LeaseRevokeRequest.newBuilder()
                                        .setID(generator.leaseId())
                                        .build()));
        add(
                0,
                2,
                () ->
                        requests.keepAlive(
                                Stream.generate(generator::leaseId)
                                        .limit(world.between(1, 5))
                                        .toList()));
        add(
                0,
                2,
                () ->
                        requests.timeToLive(
                                LeaseTimeToLiveRequest.newBuilder()
                                        .setID(generator.leaseId())
                                        .setKeys(world.chance(0.7))
                                        .build()));
        add(0, 1, requests::listLeases);
        add(0, 2, this::raceWithExpiry);
    }

    /** Schedules a renewal, or other requests, for the moment at which a lease expires. */
    private CompletableFuture<?> raceWithExpiry() {
        long id = generator.leaseId();
        ModelLease lease = model.state().leases().get(id);
        if (lease != null) {
            long promised = lease.promisedUntilNanos();
            endpoints.process.after(
                    promised
                            - world.nowNanos()
                            + world.between(MILLISECOND, 20 * MILLISECOND)
                            - 5 * MILLISECOND,
                    () -> {
                        if (!stopped && lease.promisedUntilNanos() == promised) {
                            var _ =
                                    world.chance(0.7)
                                            ? requests.keepAlive(List.of(id))
                                            : sendRequests();
                        }
                    });
        }
        return CompletableFuture.completedFuture(null);
    }

    private void add(int minWeight, int maxWeight, Supplier<CompletableFuture<?>> operation) {
        int weight =
                Math.max(minWeight, world.chance(0.3) ? 0 : world.random().nextInt(maxWeight) + 1);
        operations.addAll(Collections.nCopies(weight, operation));
    }

    /** Starts the watches, the snapshots and the changes of the policy. */
    public void start() {
        for (int i = world.random().nextInt(5); i > 0; i--) {
            WatchClient watch = new WatchClient(world, model, endpoints, generator);
            watches.add(watch);
            watch.connect();
            repeat(world.between(SECOND / 8, 3 * SECOND), watch::act);
        }
        if (world.chance(0.7)) {
            repeat(world.between(2 * SECOND, 20 * SECOND), snapshots::saveAnywhere);
            repeat(2 * SECOND, snapshots::rescue);
        }
        if (world.chance(0.5)) {
            var auth = new AuthClients(world, model, endpoints, generator, requests);
            add(2, 10, auth::sendRequest);
            repeat(world.between(SECOND / 2, 4 * SECOND), auth::administer);
        }
        if (world.chance(0.25)) {
            endpoints.process.after(world.random().nextLong(50 * SECOND), this::writeHugeValues);
        }
    }

    /**
     * The values take long to copy, so this happens at most once, with a read and a deletion of all
     * keys after it.
     */
    private void writeHugeValues() {
        isWritingHugeValues = true;
        watches.forEach(watch -> watch.add(generator.watchOfAll()));
        CompletableFuture.allOf(
                        generator.hugePuts().stream()
                                .map(put -> requests.write(KVGrpc.getPutMethod(), put))
                                .toArray(CompletableFuture<?>[]::new))
                .whenComplete((_, _) -> {
                    endpoints.process.after(20 * MILLISECOND, () -> isWritingHugeValues = false);
                    var _ =
                            CompletableFuture.allOf(
                                    requests.range(generator.rangeOfAll()),
                                    requests.write(
                                            KVGrpc.getDeleteRangeMethod(),
                                            generator.deletionOfAll()),
                                    sendRequests());
                });
    }

    /** Few requests would meet a pending write by chance. */
    private void onPendingWrite() {
        if (!stopped) {
            world.wakeClients();
            if (world.chance(0.1)) {
                endpoints.process.after(
                        world.between(MILLISECOND, 100 * MILLISECOND), snapshots::saveAnywhere);
            }
        }
    }

    private void repeat(long maxDelayNanos, Runnable action) {
        endpoints.process.after(
                world.random().nextLong(maxDelayNanos),
                () -> {
                    if (!stopped) {
                        action.run();
                        repeat(maxDelayNanos, action);
                    }
                });
    }

    /** Sends a few requests at about the same time, so that they collide. */
    public CompletableFuture<?> sendRequests() {
        return CompletableFuture.allOf(
                Stream.generate(this::sendSoon)
                        .limit(world.between(1, maxConcurrent + 1L))
                        .toArray(CompletableFuture<?>[]::new));
    }

    private CompletableFuture<?> sendSoon() {
        Duration delay = Duration.ofNanos(world.between(MILLISECOND / 10, 50 * MILLISECOND));
        return endpoints
                .process
                .completeOnTimeout(new CompletableFuture<>(), true, delay)
                .thenCompose(_ ->
                        isWritingHugeValues
                                ? CompletableFuture.completedFuture(null)
                                : world.pick(operations).get().thenAccept(_ -> {}));
    }

    public CompletableFuture<?> readFinally(ByteString key) {
        return requests.readFinally(key);
    }

    public void stop() {
        stopped = true;
    }

    /** Describes what must still happen after the faults. */
    public List<String> pending() {
        List<String> pending = new ArrayList<>();
        watches.forEach(watch -> pending.addAll(watch.pending()));
        model.state()
                .leases()
                .keySet()
                .forEach(id -> pending.add("the etcd lease " + id + " has not expired"));
        if (!snapshots.isIdle()) {
            pending.add("an etcd snapshot has not ended");
        }
        return pending;
    }

    /** Returns how far the compacted history is deleted. A physical compaction waits for that. */
    public long sweptRevision() {
        return model.sweptRevision();
    }

    /** Checks what only the complete history shows. */
    public void check() {
        requests.checkWrites();
    }
}

package io.flaredb.it.simulation;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.UnavailableException;
import io.flaredb.it.simulation.cluster.SimulatedClient;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.CasGetResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;

/**
 * Clients that repeat random operations and record their outcomes. A key starts with one of a few
 * letters, so every workload spans all regions.
 */
abstract class SimulatedWorkload {
    static final List<String> LETTERS = List.of("a", "b", "c", "d", "e", "f", "g", "h");

    private static final int MAX_ACTIVE = 30;

    final World world;
    private final SimulatedProcess process;
    private final SimulatedCluster cluster;
    private final Set<String> usedKeys = new TreeSet<>();
    private final double stallingShare;
    private int active;
    private boolean stopped;

    SimulatedWorkload(SimulatedCluster cluster, String name) {
        this.cluster = cluster;
        this.world = cluster.world;
        this.process = new SimulatedProcess(world, name);
        this.stallingShare = world.pick(List.of(0.0, 0.5, 0.9));
    }

    abstract CompletableFuture<?> runOperation(SimulatedClient client);

    /** Reads a key and records the result. */
    abstract CompletableFuture<?> read(SimulatedClient client, String key);

    /** Waits for the work that the cluster must finish after its recovery. */
    CompletableFuture<?> finish(SimulatedClient client) {
        return CompletableFuture.completedFuture(null);
    }

    /** Checks the history after the final reads. */
    abstract void check();

    void start(int clients) {
        for (int i = 0; i < clients; i++) {
            repeat(new SimulatedClient(cluster, process));
        }
    }

    /**
     * Runs an operation, and the next one after a think time. A wake-up ends that time, and also
     * the wait for an operation that an earlier fault has delayed.
     */
    private void repeat(SimulatedClient client) {
        if (stopped) {
            return;
        }
        CompletableFuture<Boolean> next = new CompletableFuture<>();
        next.thenRun(() -> process.execute(() -> repeat(client)));
        Runnable start = () -> next.complete(true);
        track(runOperation(client))
                .thenRun(() -> {
                    process.after(world.between(MILLISECOND / 2, 8 * SECOND), start);
                    world.onWake(start);
                });
        if (active < MAX_ACTIVE) {
            process.after(SECOND, () -> world.onWake(start));
        }
    }

    private CompletableFuture<?> track(CompletableFuture<?> operation) {
        active++;
        return operation.handle((_, failure) -> {
            if (failure != null && !(Futures.unwrap(failure) instanceof UnavailableException)) {
                world.fail("an operation failed unexpectedly", failure);
            }
            return active--;
        });
    }

    void stop() {
        stopped = true;
    }

    /** Describes what the cluster must still do for the clients, apart from their operations. */
    List<String> pending() {
        return List.of();
    }

    /** Returns a number that rises during work that tiny limits can make last for many minutes. */
    long progress() {
        return 0;
    }

    /** Describes the operations in flight and the {@linkplain #pending pending} work. */
    final List<String> unfinished() {
        List<String> unfinished = new ArrayList<>(pending());
        if (active > 0) {
            unfinished.add(
                    "%d operations of %s have no response".formatted(active, process.host()));
        }
        return unfinished;
    }

    final boolean isIdle() {
        return unfinished().isEmpty();
    }

    final void startFinalReads() {
        SimulatedClient client = new SimulatedClient(cluster, process);
        track(finish(client));
        for (String key : usedKeys) {
            track(
                    read(client, key)
                            .exceptionally(_ -> {
                                throw new AssertionError(key + " cannot be read without faults");
                            }));
        }
    }

    final String chooseKey(String suffix) {
        String key = world.pick(LETTERS) + "/" + suffix;
        usedKeys.add(key);
        return key;
    }

    final <Q, R> CompletableFuture<R> send(
            SimulatedClient client, KvMethod<Q, R> method, Q request, String key) {
        SimulatedClient sender = client;
        // A retry, or the next request of the session, would fence a delayed attempt.
        if (method.kind() == KvMethod.Kind.WRITE && world.chance(stallingShare)) {
            sender = new SimulatedClient(cluster, process);
            sender.setStallAfterTimeout(world.between(4 * SECOND, 20 * SECOND));
        }
        return sender.execute(
                method,
                request,
                Bytes.utf8(key),
                stopped ? 30 * SECOND : world.between(SECOND / 8, 16 * SECOND));
    }

    final CompletableFuture<CasGetResponse> get(SimulatedClient client, String key) {
        return get(client, key, RegionContext.getDefaultInstance());
    }

    final CompletableFuture<CasGetResponse> get(
            SimulatedClient client, String key, RegionContext context) {
        return send(
                client,
                KvMethod.CAS_GET,
                CasGetRequest.newBuilder().setContext(context).setKey(utf8(key)).build(),
                key);
    }

    final void trace(String text) {
        process.trace(text);
    }

    static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}

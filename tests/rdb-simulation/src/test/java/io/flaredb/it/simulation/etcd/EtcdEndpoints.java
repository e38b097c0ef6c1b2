package io.flaredb.it.simulation.etcd;

import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.proto.Retention;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.cluster.SimulatedStore;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Connects the clients to the etcd ports of the stores. */
final class EtcdEndpoints {
    /** The errors after which a write has had no effect. */
    static final List<Reply> REJECTIONS =
            List.of(Reply.of(EtcdError.NO_LEADER), Reply.of(EtcdError.TOO_MANY_REQUESTS));

    private static final List<Reply> UNKNOWN_OUTCOMES =
            List.of(Reply.of(EtcdError.TIMED_OUT), Reply.of(SimulatedCall.DISCONNECTED));

    final SimulatedProcess process;
    private final SimulatedCluster cluster;
    private final Map<Long, EtcdPort> ports = new TreeMap<>();
    private final @Nullable Retention retention;

    EtcdEndpoints(SimulatedCluster cluster) {
        World world = cluster.world;
        this.cluster = cluster;
        this.process = new SimulatedProcess(world, "etcd");
        this.retention =
                world.chance(0.2)
                        ? Retention.newBuilder().setRevisions(world.between(1, 50)).build()
                        : null;
    }

    /** Returns whether a fault explains an error. */
    static boolean isTransient(Reply reply) {
        return REJECTIONS.contains(reply) || UNKNOWN_OUTCOMES.contains(reply);
    }

    /** Returns the ports of the stores that are up. */
    List<EtcdPort> open() {
        ports.values().removeIf(port -> !port.process.isAlive());
        cluster.stores.stream()
                .filter(SimulatedStore::isUp)
                .forEach(store ->
                        ports.computeIfAbsent(
                                store.id(), _ -> new EtcdPort(cluster, store, retention)));
        return List.copyOf(ports.values());
    }

    /** Returns the port of any store, after waiting until one is up. */
    CompletableFuture<EtcdPort> choose() {
        List<EtcdPort> open = open();
        return open.isEmpty()
                ? process.completeOnTimeout(new CompletableFuture<>(), true, Duration.ofSeconds(1))
                        .thenCompose(_ -> choose())
                : CompletableFuture.completedFuture(cluster.world.pick(open));
    }

    <Q, R> SimulatedCall<Q, R> call(
            EtcdPort port,
            ModelCaller caller,
            MethodDescriptor<Q, R> method,
            long timeoutNanos,
            Consumer<R> onResponse) {
        return new SimulatedCall<>(
                cluster.network,
                process,
                port,
                caller.identity(),
                method,
                timeoutNanos,
                onResponse);
    }

    /** Runs a check when a call has ended. A future would swallow the exception of a check. */
    CompletableFuture<?> whenClosed(SimulatedCall<?, ?> call, Consumer<Status> check) {
        return call.closed()
                .thenAccept(check)
                .exceptionally(failure -> {
                    cluster.world.fail("the check of an etcd call failed", failure);
                    return null;
                });
    }
}

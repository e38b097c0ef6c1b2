package io.flaredb.it.simulation;

import static io.flaredb.it.simulation.world.World.MILLISECOND;

import io.flaredb.it.simulation.cluster.SimulatedClient;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.KvMethod;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * Writes keys with a TTL, and checks that none expires early. {@link Convergence} checks that all
 * expire.
 */
final class SimulatedExpiry extends SimulatedWorkload {
    private final Map<String, Long> deadlineNanos = new LinkedHashMap<>();
    private int lastKey;

    SimulatedExpiry(SimulatedCluster cluster) {
        super(cluster, "ttl");
    }

    @Override
    CompletableFuture<?> runOperation(SimulatedClient client) {
        deadlineNanos.values().removeIf(deadline -> deadline < world.nowNanos());
        if (deadlineNanos.size() > 3) {
            return read(client, world.pick(List.copyOf(deadlineNanos.keySet())));
        }
        String key = chooseKey("ttl" + ++lastKey);
        long ttlMillis = world.between(1_000, 15_000);
        long deadline = world.nowNanos() + ttlMillis * MILLISECOND;
        var put = CasPutRequest.newBuilder().setKey(utf8(key));
        put.getExpiryBuilder().setTtlMs(ttlMillis);
        return send(client, KvMethod.CAS_PUT, put.build(), key)
                .thenRun(() -> {
                    trace(key + " has a TTL of " + ttlMillis + " ms");
                    deadlineNanos.put(key, deadline);
                });
    }

    @Override
    CompletableFuture<?> read(SimulatedClient client, String key) {
        long deadline = deadlineNanos.getOrDefault(key, 0L);
        return get(client, key)
                .thenAccept(response -> {
                    if (response.getVersion() == 0) {
                        world.reached("key expired");
                        if (world.nowNanos() < deadline) {
                            world.fail(
                                    key
                                            + " expired "
                                            + (deadline - world.nowNanos()) / MILLISECOND
                                            + " ms early");
                        }
                    }
                });
    }

    @Override
    void check() {}
}

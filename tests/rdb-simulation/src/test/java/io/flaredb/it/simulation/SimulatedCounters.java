package io.flaredb.it.simulation;

import io.flaredb.it.simulation.cluster.SimulatedClient;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.proto.kv.CasExpireRequest;
import io.flaredb.proto.kv.CasOperation;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.CommitRequest;
import io.flaredb.proto.kv.ExpiryChange;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.NoExpiry;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/**
 * Increments shared counters in transactions across regions, and changes their expiry. Each
 * increment of a counter adds another power of two, so a value shows which transactions it
 * contains.
 */
final class SimulatedCounters extends SimulatedWorkload {
    /** The higher bits are deltas that lock their key exclusively. */
    private static final int BITS = 40;

    private static final class Addition {
        /** The earliest time at which a response or a read has shown the commit. */
        long committedNanos = Long.MAX_VALUE;

        boolean rejected;
    }

    private record Read(String key, long startNanos, long value) {}

    /** The transaction of each bit of each counter. */
    private final Map<String, List<Addition>> additions = new HashMap<>();

    private final Map<String, Long> valuesByVersion = new HashMap<>();
    private final List<Read> reads = new ArrayList<>();
    private int generation;

    SimulatedCounters(SimulatedCluster cluster) {
        super(cluster, "counters");
    }

    @Override
    CompletableFuture<?> runOperation(SimulatedClient client) {
        return CompletableFuture.allOf(
                Stream.generate(() ->
                                switch (world.random().nextInt(10)) {
                                    case 0 -> incrementText(client);
                                    case 1 -> clearExpiry(client);
                                    case 2, 3, 4 -> read(client, chooseCounter());
                                    default -> commit(client, new TreeMap<>(), false);
                                })
                        .limit(world.between(1, 4))
                        .toArray(CompletableFuture<?>[]::new));
    }

    private String chooseCounter() {
        return chooseKey("counter" + generation);
    }

    private List<Addition> additionsOf(String key) {
        return additions.computeIfAbsent(key, _ -> new ArrayList<>());
    }

    private CompletableFuture<?> incrementText(SimulatedClient client) {
        String key = world.pick(LETTERS) + "/text";
        var put = CasPutRequest.newBuilder().setKey(utf8(key)).setValue(utf8("text")).build();
        return send(client, KvMethod.CAS_PUT, put, key)
                .thenCompose(_ -> commit(client, new TreeMap<>(Map.of(key, 1L)), true));
    }

    private CompletableFuture<?> clearExpiry(SimulatedClient client) {
        String key = chooseCounter();
        var request =
                CasExpireRequest.newBuilder()
                        .setKey(utf8(key))
                        .setExpiry(ExpiryChange.newBuilder().setNone(NoExpiry.getDefaultInstance()))
                        .build();
        long startNanos = world.nowNanos();
        return send(client, KvMethod.CAS_EXPIRE, request, key)
                .thenAccept(response -> {
                    if (response.hasConflict()) {
                        reads.add(new Read(key, startNanos, 0));
                    }
                });
    }

    private CompletableFuture<?> commit(
            SimulatedClient client, NavigableMap<String, Long> deltas, boolean mustFail) {
        Addition addition = new Addition();
        addition.rejected = mustFail;
        for (int i = world.random().nextInt(4); i >= 0; i--) {
            deltas.computeIfAbsent(
                    chooseCounter(),
                    key -> {
                        List<Addition> bits = additionsOf(key);
                        bits.add(addition);
                        if (bits.size() == BITS) {
                            generation++;
                        }
                        return 1L << (bits.size() - 1);
                    });
        }
        var request = CommitRequest.newBuilder();
        deltas.forEach((key, delta) ->
                request.addOperations(
                        CasOperation.newBuilder().setKey(utf8(key)).setIncrement(delta)));
        return send(client, KvMethod.COMMIT, request.build(), deltas.firstKey())
                .thenAccept(response -> {
                    trace("adds " + deltas + ": " + response.getResultCase());
                    if (mustFail ? response.hasTimestamp() : response.hasIncrementFailed()) {
                        world.fail(
                                "the increments "
                                        + deltas
                                        + " have the result "
                                        + response.getResultCase());
                    } else if (response.hasTimestamp()) {
                        world.reached("increments committed");
                        onCommitted(addition);
                    } else {
                        addition.rejected = true;
                    }
                });
    }

    private void onCommitted(Addition addition) {
        addition.committedNanos = Math.min(addition.committedNanos, world.nowNanos());
    }

    @Override
    CompletableFuture<?> read(SimulatedClient client, String key) {
        long startNanos = world.nowNanos();
        return get(client, key)
                .thenAccept(response -> {
                    long value =
                            response.getVersion() == 0
                                    ? 0
                                    : Long.parseLong(response.getValue().toStringUtf8());
                    trace("get " + key + ": " + value);
                    List<Addition> bits = additionsOf(key);
                    Long earlier = valuesByVersion.put(key + "@" + response.getVersion(), value);
                    if (value >>> bits.size() != 0 || (earlier != null && earlier != value)) {
                        world.fail(
                                key
                                        + " has the value "
                                        + value
                                        + " at version "
                                        + response.getVersion()
                                        + ", which no writes explain");
                    }
                    for (int bit = 0; bit < bits.size(); bit++) {
                        if ((value >>> bit & 1) != 0) {
                            onCommitted(bits.get(bit));
                        }
                    }
                    reads.add(new Read(key, startNanos, value));
                });
    }

    @Override
    void check() {
        for (Read read : reads) {
            List<Addition> bits = additionsOf(read.key());
            for (int bit = 0; bit < bits.size(); bit++) {
                Addition addition = bits.get(bit);
                boolean contains = (read.value() >>> bit & 1) != 0;
                if (contains ? addition.rejected : addition.committedNanos < read.startNanos()) {
                    world.fail(
                            read
                                    + (contains ? " contains the rejected" : " lacks the committed")
                                    + " increment "
                                    + (1L << bit));
                }
            }
        }
    }
}

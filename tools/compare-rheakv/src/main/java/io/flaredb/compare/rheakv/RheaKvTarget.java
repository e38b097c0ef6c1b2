package io.flaredb.compare.rheakv;

import com.alipay.sofa.jraft.rhea.client.DefaultRheaKVStore;
import com.alipay.sofa.jraft.rhea.client.RheaKVStore;
import com.alipay.sofa.jraft.rhea.options.BatchingOptions;
import com.alipay.sofa.jraft.rhea.options.RpcOptions;
import com.alipay.sofa.jraft.rhea.options.configured.MultiRegionRouteTableOptionsConfigured;
import com.alipay.sofa.jraft.rhea.options.configured.PlacementDriverOptionsConfigured;
import com.alipay.sofa.jraft.rhea.options.configured.RheaKVStoreOptionsConfigured;
import io.flaredb.bytes.Bytes;
import io.flaredb.compare.load.ComparedTarget;
import io.flaredb.compare.load.LoadClient;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * The benchmark driver for RheaKV. Its client batches puts and gets, but not compare-and-swap
 * operations.
 *
 * <p>RheaKV compares values instead of versions. A CAS value therefore starts with an 8-byte
 * version, and the driver caches the last value of each key to use as the expected value.
 */
final class RheaKvTarget extends ComparedTarget {
    private static final long REGION = -1; // the region ID without a placement driver

    /** Callbacks run on the network thread, as in RheaKV's own benchmarks. */
    private static final int NO_CALLBACK_THREADS = 0;

    private final RheaKVStore store = new DefaultRheaKVStore();
    private final Map<Bytes, byte[]> lastValues;

    /**
     * Connects to the given comma-separated addresses.
     *
     * @param pipelined enables batching; with one operation in flight, it would only add three
     *     threads and a handoff
     * @param lastValues shared by all clients, because a key's writer changes between scenarios
     */
    RheaKvTarget(String addresses, boolean pipelined, Map<Bytes, byte[]> lastValues) {
        super("rheakv");
        this.lastValues = lastValues;
        BatchingOptions batching = new BatchingOptions();
        batching.setAllowBatching(pipelined);
        RpcOptions rpc = new RpcOptions();
        rpc.setCallbackExecutorCorePoolSize(NO_CALLBACK_THREADS);
        rpc.setCallbackExecutorMaximumPoolSize(NO_CALLBACK_THREADS);
        boolean ready =
                store.init(
                        RheaKVStoreOptionsConfigured.newConfigured()
                                .withClusterName(RheaKvServer.CLUSTER)
                                .withRpcOptions(rpc)
                                .withBatchingOptions(batching)
                                .withUseParallelKVExecutor(false)
                                .withPlacementDriverOptions(
                                        PlacementDriverOptionsConfigured.newConfigured()
                                                .withFake(true)
                                                .withRegionRouteTableOptionsList(
                                                        MultiRegionRouteTableOptionsConfigured
                                                                .newConfigured()
                                                                .withInitialServerList(
                                                                        REGION, addresses)
                                                                .config())
                                                .config())
                                .config());
        if (!ready) {
            throw new IllegalStateException("the RheaKV client failed to start");
        }
    }

    public static void main(String[] arguments) {
        Map<Bytes, byte[]> lastValues = new ConcurrentHashMap<>();
        LoadClient.main(
                arguments,
                addresses ->
                        pipelined ->
                                new RheaKvTarget(
                                        String.join(",", addresses), pipelined, lastValues));
    }

    @Override
    public CompletableFuture<?> put(Bytes key, Bytes value) {
        return store.put(raw(key), value.unsafeArray())
                .thenAccept(done -> {
                    if (!done) {
                        throw new IllegalStateException("RheaKV rejected a put");
                    }
                });
    }

    @Override
    public CompletableFuture<Boolean> get(Bytes key) {
        return store.get(raw(key)).thenApply(value -> value != null);
    }

    @Override
    public CompletableFuture<Long> version(Bytes key) {
        return store.get(versioned(key))
                .thenApply(stamped -> {
                    if (stamped == null) {
                        lastValues.remove(key);
                        return 0L;
                    }
                    lastValues.put(key, stamped);
                    return versionOf(stamped);
                });
    }

    @Override
    public CompletableFuture<OptionalLong> swap(Bytes key, long expectedVersion, Bytes value) {
        byte[] update = stamp(expectedVersion + 1, value);
        if (expectedVersion == 0) {
            return store.putIfAbsent(versioned(key), update)
                    .thenApply(found -> swapped(key, update, found == null));
        }
        byte @Nullable [] expected = lastValues.get(key);
        if (expected == null || versionOf(expected) != expectedVersion) {
            return CompletableFuture.completedFuture(OptionalLong.empty());
        }
        return store.compareAndPut(versioned(key), expected, update)
                .thenApply(done -> swapped(key, update, done));
    }

    private OptionalLong swapped(Bytes key, byte[] update, boolean done) {
        if (!done) {
            return OptionalLong.empty();
        }
        lastValues.put(key, update);
        return OptionalLong.of(versionOf(update));
    }

    private static byte[] stamp(long version, Bytes value) {
        return ByteBuffer.allocate(Long.BYTES + value.size())
                .putLong(version)
                .put(value.unsafeArray())
                .array();
    }

    private static long versionOf(byte[] stamped) {
        return ByteBuffer.wrap(stamped).getLong();
    }

    @Override
    public void close() {
        store.shutdown();
    }
}

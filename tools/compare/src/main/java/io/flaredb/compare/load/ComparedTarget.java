package io.flaredb.compare.load;

import io.flaredb.bench.Target;
import io.flaredb.bytes.Bytes;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * Base class of the drivers for compared systems, which support put, get and compare-and-swap.
 *
 * <p>FlareDB has separate key spaces for raw and CAS keys. Drivers emulate them with a key prefix.
 */
public abstract class ComparedTarget implements Target {
    private static final int PRELOAD_CONCURRENCY = 32;
    private static final byte RAW = 'r';
    private static final byte VERSIONED = 'v';

    private final String name;

    /** Creates a target with the name used in reports. */
    protected ComparedTarget(String name) {
        this.name = name;
    }

    @Override
    public final String name() {
        return name;
    }

    /** Returns whether gets must be measured before any write load, including the warm-up. */
    protected boolean writesSlowLaterReads() {
        return false;
    }

    /** Returns the stored form of a raw key. */
    protected static byte[] raw(Bytes key) {
        return prefixed(RAW, key);
    }

    /** Returns the stored form of a CAS key. */
    protected static byte[] versioned(Bytes key) {
        return prefixed(VERSIONED, key);
    }

    private static byte[] prefixed(byte prefix, Bytes key) {
        byte[] name = new byte[key.size() + 1];
        name[0] = prefix;
        System.arraycopy(key.unsafeArray(), 0, name, 1, key.size());
        return name;
    }

    /** Returns a key as a string. Benchmark keys are ASCII. */
    protected static String text(Bytes key) {
        return new String(key.unsafeArray(), StandardCharsets.US_ASCII);
    }

    /** Preloads in small groups, because some clients reject thousands of concurrent requests. */
    @Override
    public CompletableFuture<?> putAll(Map<Bytes, Bytes> entries) {
        CompletableFuture<?> done = CompletableFuture.completedFuture(null);
        Iterator<Map.Entry<Bytes, Bytes>> rest = List.copyOf(entries.entrySet()).iterator();
        while (rest.hasNext()) {
            List<Map.Entry<Bytes, Bytes>> next = new ArrayList<>();
            while (rest.hasNext() && next.size() < PRELOAD_CONCURRENCY) {
                next.add(rest.next());
            }
            done = done.thenCompose(before -> preload(next));
        }
        return done;
    }

    /** Writes one group of at most 32 preloaded keys. */
    protected CompletableFuture<Void> preload(List<Map.Entry<Bytes, Bytes>> entries) {
        return CompletableFuture.allOf(
                entries.stream()
                        .map(entry -> put(entry.getKey(), entry.getValue()))
                        .toArray(CompletableFuture<?>[]::new));
    }
}

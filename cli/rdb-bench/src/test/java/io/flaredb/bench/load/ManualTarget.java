package io.flaredb.bench.load;

import io.flaredb.bench.Target;
import io.flaredb.bytes.Bytes;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;

/** A fake target that supports only puts and holds them until the test completes them. */
final class ManualTarget implements Target {
    private final Queue<CompletableFuture<?>> held = new ConcurrentLinkedQueue<>();
    private final AtomicInteger begun = new AtomicInteger();
    private volatile boolean holding = true;

    /** Returns the number of puts started. */
    int begun() {
        return begun.get();
    }

    /** Completes all held puts. Later puts complete immediately. */
    void release() {
        holding = false;
        for (var each = held.poll(); each != null; each = held.poll()) {
            each.complete(null);
        }
    }

    /** Fails all held puts. Later puts are held. */
    void fail() {
        for (var each = held.poll(); each != null; each = held.poll()) {
            each.completeExceptionally(new IllegalStateException("an outage"));
        }
    }

    @Override
    public String name() {
        return "manual";
    }

    @Override
    public CompletableFuture<?> put(Bytes key, Bytes value) {
        CompletableFuture<?> response = new CompletableFuture<>();
        held.add(response);
        begun.incrementAndGet();
        if (!holding) {
            release();
        }
        return response;
    }

    @Override
    public void close() {}
}

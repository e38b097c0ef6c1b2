package io.flaredb.compare.baseline;

import io.flaredb.bench.Target;
import io.flaredb.bytes.Bytes;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Base class for targets that store no keys and therefore skip preloading. */
abstract class StatelessTarget implements Target {
    private final String name;

    StatelessTarget(String name) {
        this.name = name;
    }

    @Override
    public final String name() {
        return name;
    }

    @Override
    public final CompletableFuture<?> putAll(Map<Bytes, Bytes> entries) {
        return CompletableFuture.completedFuture(null);
    }
}

package io.flaredb.compare.load;

import io.flaredb.bench.Target;
import io.flaredb.bytes.Bytes;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;

/**
 * Counts a put that succeeds after {@link Scenario#DEADLINE} as a failure. Some protocols have no
 * deadlines.
 */
record GoodputTarget(Target client, LongSupplier nanoClock) implements Target {
    @Override
    public String name() {
        return client.name();
    }

    @Override
    public CompletableFuture<?> put(Bytes key, Bytes value) {
        long startNanos = nanoClock.getAsLong();
        return client.put(key, value)
                .thenRun(() -> {
                    if (nanoClock.getAsLong() - startNanos > Scenario.DEADLINE.toNanos()) {
                        throw new CompletionException(
                                new TimeoutException("the put missed its deadline"));
                    }
                });
    }

    @Override
    public void close() {
        client.close();
    }
}

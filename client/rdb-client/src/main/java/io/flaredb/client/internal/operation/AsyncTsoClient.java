package io.flaredb.client.internal.operation;

import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.tso.AsyncTso;
import io.flaredb.client.tso.TimestampRange;
import java.util.concurrent.CompletableFuture;

/** Validates timestamp requests and delegates them to the backend. Thread-safe. */
public final class AsyncTsoClient implements AsyncTso {
    private final Backend backend;
    private final OperationRunner runner;

    public AsyncTsoClient(Backend backend, OperationRunner runner) {
        this.backend = backend;
        this.runner = runner;
    }

    @Override
    public CompletableFuture<Long> next() {
        return runner.start(
                "tso_next",
                deadline -> backend.timestamps(1, deadline).thenApply(TimestampRange::first));
    }

    @Override
    public CompletableFuture<TimestampRange> next(int count) {
        return runner.start(
                "tso_next",
                deadline -> {
                    ArgumentValidator.checkTimestampCount(count);
                    return backend.timestamps(count, deadline);
                });
    }
}

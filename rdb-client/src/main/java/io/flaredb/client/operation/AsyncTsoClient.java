package io.flaredb.client.operation;

import io.flaredb.client.AsyncTso;
import io.flaredb.client.TimestampRange;
import io.flaredb.client.spi.Backend;
import java.util.concurrent.CompletableFuture;

/** Checks requests for timestamps and passes them on. */
public final class AsyncTsoClient implements AsyncTso {
    private final Backend backend;
    private final OperationRunner calls;

    public AsyncTsoClient(Backend backend, OperationRunner calls) {
        this.backend = backend;
        this.calls = calls;
    }

    @Override
    public CompletableFuture<Long> next() {
        return calls.start(deadline -> backend.timestamps(1, deadline), TimestampRange::first);
    }

    @Override
    public CompletableFuture<TimestampRange> next(int count) {
        return calls.start(deadline -> {
            ArgumentValidator.checkTimestampCount(count);
            return backend.timestamps(count, deadline);
        });
    }
}

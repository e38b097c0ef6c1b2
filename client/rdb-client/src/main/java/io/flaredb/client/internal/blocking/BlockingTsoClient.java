package io.flaredb.client.internal.blocking;

import io.flaredb.client.tso.AsyncTso;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.client.tso.Tso;

/** Implements {@link Tso} by waiting for the futures of {@link AsyncTso}. Thread-safe. */
public final class BlockingTsoClient implements Tso {
    private final AsyncTso direct;
    private final AsyncTso async;

    public BlockingTsoClient(AsyncTso direct, AsyncTso async) {
        this.direct = direct;
        this.async = async;
    }

    @Override
    public long next() {
        return FutureWaiter.read(direct.next());
    }

    @Override
    public TimestampRange next(int count) {
        return FutureWaiter.read(direct.next(count));
    }

    @Override
    public AsyncTso async() {
        return async;
    }
}

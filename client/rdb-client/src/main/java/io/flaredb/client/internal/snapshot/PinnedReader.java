package io.flaredb.client.internal.snapshot;

import io.flaredb.client.internal.blocking.BlockingReader;
import io.flaredb.client.internal.operation.KeySpaceReader;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.snapshot.AsyncSnapshotReader;
import io.flaredb.client.snapshot.SnapshotReader;
import java.util.function.BiFunction;

/** Reads one key space of a snapshot. Thread-safe. */
class PinnedReader<V, E> extends BlockingReader<V, E> implements SnapshotReader<V, E> {
    private final AsyncSnapshotReader<V, E> async;

    PinnedReader(
            OperationRunner direct,
            KvSender pinned,
            BiFunction<KvSender, OperationRunner, ? extends KeySpaceReader<V, E>> readers) {
        super(readers.apply(pinned.forBlockingCallers(), direct));
        this.async = readers.apply(pinned, direct.dispatching());
    }

    @Override
    public AsyncSnapshotReader<V, E> async() {
        return async;
    }
}

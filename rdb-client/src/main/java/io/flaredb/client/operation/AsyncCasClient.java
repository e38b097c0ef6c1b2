package io.flaredb.client.operation;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AsyncCasKv;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.spi.Backend;
import io.flaredb.client.spi.Page;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Function;

/** Checks versioned operations and passes them on. */
public final class AsyncCasClient implements AsyncCasKv {
    private final Backend backend;
    private final OperationRunner calls;
    private final PerKeyUpdateQueue updates;
    private final Executor functionThread;

    public AsyncCasClient(
            Backend backend,
            OperationRunner calls,
            PerKeyUpdateQueue updates,
            Executor functionThread) {
        this.backend = backend;
        this.calls = calls;
        this.updates = updates;
        this.functionThread = functionThread;
    }

    @Override
    public CompletableFuture<CasResult> put(Bytes key, long expectedVersion, Bytes value) {
        return calls.start(deadline -> {
            ArgumentValidator.checkKey(key);
            ArgumentValidator.checkValue(value);
            return backend.compareAndSwap(key, expectedVersion, value, deadline);
        });
    }

    @Override
    public CompletableFuture<Optional<VersionedValue>> get(Bytes key) {
        return calls.start(deadline -> {
            ArgumentValidator.checkKey(key);
            return backend.casGet(key, deadline);
        });
    }

    @Override
    public CompletableFuture<CasResult> delete(Bytes key, long expectedVersion) {
        return calls.start(deadline -> {
            ArgumentValidator.checkKey(key);
            return backend.compareAndDelete(key, expectedVersion, deadline);
        });
    }

    @Override
    public CompletableFuture<CasBatchResult> batch(List<CasOperation> operations) {
        return calls.start(deadline -> {
            List<CasOperation> batch = List.copyOf(operations);
            ArgumentValidator.checkCasBatch(batch);
            return backend.casBatch(batch, deadline);
        });
    }

    @Override
    public CompletableFuture<VersionedValue> update(
            Bytes key, Function<Optional<Bytes>, Bytes> change) {
        return update(key, change, this::runFunction);
    }

    private void runFunction(Runnable task) {
        try {
            functionThread.execute(task);
        } catch (RejectedExecutionException e) { // it is full, or shut down; no swap is open now
            throw new UnavailableException(
                    "the update was given up: the client's executor refuses its function", e);
        }
    }

    public CompletableFuture<VersionedValue> update(
            Bytes key, Function<Optional<Bytes>, Bytes> change, Executor functionThread) {
        return calls.start(deadline -> {
            ArgumentValidator.checkKey(key);
            return updates.run(backend, functionThread, key, change, deadline);
        });
    }

    @Override
    public CompletableFuture<List<VersionedEntry>> scan(KeyRange range, int limit) {
        return calls.start(deadline -> {
            ArgumentValidator.checkRange(range);
            ArgumentValidator.checkLimit(limit);
            return ScanPager.all(backend::casScan, range, limit, deadline);
        });
    }

    public CompletableFuture<Page<VersionedEntry>> page(KeyRange range, int limit) {
        return calls.start(deadline -> {
            ArgumentValidator.checkRange(range);
            return ScanPager.page(backend::casScan, range, limit, deadline);
        });
    }
}

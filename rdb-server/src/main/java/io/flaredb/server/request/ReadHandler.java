package io.flaredb.server.request;

import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.server.admission.ReadPool;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.server.request.KvOperation.Read;
import io.flaredb.storage.DataCorruptionException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Executes reads. A linearizable read first waits for ReadIndex or checks the leader's lease. It
 * then runs in the cheapest place that its context allows: on the transport's event loop if the
 * value is in memory, on the calling thread, or on the read pool. Thread-safe.
 */
final class ReadHandler {
    private static final RequestFailure CANCELLED =
            new RequestFailure(
                    RequestFailure.Code.CANCELLED, "the caller cancelled the read", null);

    private final RegionRouter router;
    private final ReadPool pool;
    private final Consistency consistency;
    private final Consumer<Throwable> onCorruption;

    ReadHandler(
            RegionRouter router,
            ReadPool pool,
            Consistency consistency,
            Consumer<Throwable> onCorruption) {
        this.router = router;
        this.pool = pool;
        this.consistency = consistency;
        this.onCorruption = onCorruption;
    }

    <R> void read(RegionContext target, Read<R> read, InFlightRequest<R> request) {
        read(target, read, request, request.context().mayBlockCallingThread());
    }

    /** Executes a read that may block the calling thread only if {@code mayBlock} is true. */
    <R> void read(
            RegionContext target, Read<R> read, InFlightRequest<R> request, boolean mayBlock) {
        if (target.getStaleRead()) {
            schedule(() -> readStale(target, read), read, request, mayBlock);
            return;
        }
        RegionPeer region;
        long snapshotInstalls;
        CompletableFuture<?> readIndex;
        try {
            region = router.leader(target);
            read.scope().checkWithin(region);
            snapshotInstalls = region.snapshotInstallCount();
            readIndex = awaitReadIndex(region, read.retainedBytes());
        } catch (RuntimeException e) {
            request.fail(e);
            return;
        }
        Supplier<R> fromStorage = () -> readIntact(region, snapshotInstalls, read);
        if (readIndex.state() == Future.State.SUCCESS) {
            dispatch(region, fromStorage, read, request, mayBlock);
            return;
        }
        readIndex.whenComplete((_, failure) -> {
            if (failure == null) {
                dispatch(region, fromStorage, read, request, false); // this may be a Raft thread
            } else {
                request.fail(failure);
            }
        });
    }

    /**
     * Counts a waiting read against the memory budget, because a replica may stall indefinitely.
     */
    private CompletableFuture<?> awaitReadIndex(RegionPeer region, int retainedBytes) {
        CompletableFuture<?> readIndex = region.readIndex(consistency);
        if (readIndex.isDone()) {
            return readIndex;
        }
        pool.reserve(retainedBytes);
        return readIndex.whenComplete((_, _) -> pool.release(retainedBytes));
    }

    private <R> void dispatch(
            RegionPeer region,
            Supplier<R> fromStorage,
            Read<R> read,
            InFlightRequest<R> request,
            boolean mayBlock) {
        Function<RegionPeer, @Nullable R> fromMemory = read.fromMemory();
        Executor eventLoop = request.context().memoryReadExecutor();
        if (fromMemory == null || eventLoop == null) {
            schedule(fromStorage, read, request, mayBlock);
            return;
        }
        eventLoop.execute(() -> {
            R response;
            try {
                response =
                        request.context().hasResponseCapacity() ? fromMemory.apply(region) : null;
            } catch (RuntimeException | Error e) {
                fail(request, e);
                return;
            }
            if (response == null) {
                schedule(fromStorage, read, request, false);
            } else {
                request.succeed(response);
            }
        });
    }

    /** Runs a read that may block, on this thread if that is allowed and otherwise on the pool. */
    private <R> void schedule(
            Supplier<R> fromStorage, Read<R> read, InFlightRequest<R> request, boolean mayBlock) {
        if (mayBlock) {
            run(fromStorage, request);
            return;
        }
        try {
            pool.submit(() -> run(fromStorage, request), read.retainedBytes());
        } catch (RuntimeException e) {
            request.fail(e);
        }
    }

    private <R> void run(Supplier<R> fromStorage, InFlightRequest<R> request) {
        if (request.context().isCancelled()) {
            request.fail(CANCELLED);
            return;
        }
        // Lock holders and lease checks depend on these reads, whose responses are usually small.
        boolean isEssential =
                request.method() == KvMethod.CAS_GET || request.method() == KvMethod.LEASE_GET;
        boolean hasCapacity = request.context().hasResponseCapacity();
        if (!hasCapacity && !isEssential) {
            request.fail(RegionErrors.serverIsBusy());
            return;
        }
        R response;
        try {
            response = fromStorage.get();
        } catch (RuntimeException | Error e) {
            fail(request, e);
            return;
        }
        if (hasCapacity || request.context().hasCapacityFor(response)) {
            request.succeed(response);
        } else {
            request.fail(RegionErrors.serverIsBusy());
        }
    }

    private void fail(InFlightRequest<?> request, Throwable failure) {
        request.fail(failure); // first, because reporting corruption shuts the store down
        if (failure instanceof DataCorruptionException) {
            onCorruption.accept(failure);
        }
    }

    private <R> R readStale(RegionContext target, Read<R> read) {
        RegionPeer region = router.replica(target);
        region.checkIsMember();
        read.scope().checkWithin(region);
        return readIntact(region, region.snapshotInstallCount(), read);
    }

    /**
     * Reads from storage, and rejects the result if the replica was removed or replaced by a
     * snapshot in the meantime. That can happen while the read is queued.
     */
    private static <R> R readIntact(RegionPeer region, long snapshotInstalls, Read<R> read) {
        R response = read.read().apply(region);
        region.checkDataUnchanged(snapshotInstalls);
        return response;
    }
}

package io.flaredb.server.request;

import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.admission.ReadPool;
import io.flaredb.server.admission.ReadProgress;
import io.flaredb.server.contention.LockWaitQueue;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.server.request.KvOperation.Read;
import io.flaredb.storage.DataCorruptionException;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import java.util.function.Function;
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

    private static final CompletableFuture<?> NO_WAIT = CompletableFuture.completedFuture(null);

    private final RegionRouter router;
    private final ReadPool pool;
    private final Consistency consistency;
    private final LockWaitQueue lockWaits;
    private final Consumer<Throwable> onCorruption;

    ReadHandler(
            RegionRouter router,
            ReadPool pool,
            Consistency consistency,
            LockWaitQueue lockWaits,
            Consumer<Throwable> onCorruption) {
        this.router = router;
        this.pool = pool;
        this.consistency = consistency;
        this.lockWaits = lockWaits;
        this.onCorruption = onCorruption;
    }

    /** A read, and the state of the replica that must not change until the read has finished. */
    private record CheckedRead<R>(
            Read<R> read,
            Consumer<R> onResponse,
            RegionPeer region,
            long snapshotInstalls,
            long epochVersion,
            boolean isStale,
            Footprint footprint,
            long overtakingFinishes) {
        /** Marks a get that is guarded like a read of several keys. */
        static final long GUARDED = -1;

        CheckedRead<R> withOvertakingFinishes(long count) {
            return count == overtakingFinishes
                    ? this
                    : new CheckedRead<>(
                            read,
                            onResponse,
                            region,
                            snapshotInstalls,
                            epochVersion,
                            isStale,
                            footprint,
                            count);
        }

        TransactionTable transactions() {
            return region.stateMachine().transactions();
        }

        /**
         * A get needs only the intents that precede it, unless later increments finish out of
         * order. A read of several keys must meet none while it runs.
         */
        boolean needsGuard() {
            return footprint != Footprint.NONE
                    && (read.fromMemory() == null || overtakingFinishes == GUARDED);
        }

        /** Reads from storage, or throws {@link BlockedException}. */
        R runOnStorage(ReadProgress progress) {
            Function<RegionPeer, R> source = peer -> read.read().apply(peer, progress);
            if (!needsGuard()) {
                return run(source);
            }
            try (var guard = transactions().guard(footprint)) {
                guard.check();
                R response = run(source);
                guard.check();
                return response;
            }
        }

        /** A restore can begin or end during a read, so the read checks before and after. */
        private void checkNotRestoring() {
            if (!(read.scope() instanceof KeyScope.Routing)) {
                region.checkNotRestoring();
            }
        }

        <T extends @Nullable Object> T run(Function<RegionPeer, T> source) {
            checkNotRestoring();
            T response;
            try {
                response = source.apply(region);
            } catch (RegionException | DataCorruptionException e) {
                // A merge moves the pins of snapshots, and an install replaces entries that refer
                // to others.
                region.checkDataUnchanged(snapshotInstalls, epochVersion);
                throw e;
            }
            checkNotRestoring();
            if (isStale) {
                region.dispute().checkStaleRead();
            } else {
                region.dispute().check();
            }
            region.checkDataUnchanged(snapshotInstalls, epochVersion);
            if (footprint != Footprint.NONE
                    && !needsGuard()
                    && overtakingFinishes != transactions().overtakingFinishes()) {
                throw new BlockedException(RejectionReason.KEY_LOCKED);
            }
            return response;
        }
    }

    <R> void read(RegionContext target, Read<R> read, InFlightRequest<R> request) {
        read(target, read, request, request.context().mayBlockCallingThread(), request::succeed);
    }

    /**
     * Executes a read that may block the calling thread only if {@code mayBlock} is true.
     *
     * @param onResponse must complete the request. Only a failure completes it here.
     */
    <R> void read(
            RegionContext target,
            Read<R> read,
            InFlightRequest<R> request,
            boolean mayBlock,
            Consumer<R> onResponse) {
        CheckedRead<R> checked;
        CompletableFuture<?> readIndex;
        try {
            checked = begin(target, read, onResponse);
            readIndex = allowsAnyReplica(target) ? NO_WAIT : awaitReadIndex(checked, request);
        } catch (RuntimeException e) {
            request.fail(e);
            return;
        }
        var delay = read.waits() == null ? null : read.waits().delay();
        if (delay != null) {
            readIndex = Futures.after(readIndex, () -> delay.apply(checked.region()));
        }
        if (readIndex.state() == Future.State.SUCCESS) {
            awaitIntents(checked, request, mayBlock);
            return;
        }
        // This may continue on a Raft worker or event loop.
        request.continueAfter(readIndex, index -> awaitIntents(checked, request, false));
    }

    /**
     * Counts a waiting read against the memory budget, because a replica may stall indefinitely.
     */
    private CompletableFuture<?> awaitReadIndex(
            CheckedRead<?> checked, InFlightRequest<?> request) {
        CompletableFuture<?> readIndex =
                checked.region().readIndex(consistencyOf(request.method()));
        if (readIndex.isDone()) {
            return readIndex;
        }
        var reserved = pool.reserve(request.user(), checked.read().retainedBytes());
        return Futures.always(readIndex, reserved::close);
    }

    /**
     * Stores delete the keys of a lease that {@code LeaseGet} does not find, and abort a
     * transaction that {@code TxnStatus} does not find, so these reads must not depend on clocks.
     */
    private Consistency consistencyOf(KvMethod<?, ?> method) {
        return method == KvMethod.LEASE_GET || method == KvMethod.TXN_STATUS
                ? Consistency.READ_INDEX
                : consistency;
    }

    /** An intent may belong to a transaction that has already committed in another region. */
    private <R> void awaitIntents(
            CheckedRead<R> begun, InFlightRequest<R> request, boolean mayBlock) {
        CheckedRead<R> checked =
                begun.footprint() == Footprint.NONE
                        ? begun
                        : begun.withOvertakingFinishes(begun.transactions().overtakingFinishes());
        if (checked.footprint() == Footprint.NONE
                || checked.needsGuard()
                || !checked.transactions().blocks(checked.footprint())) {
            dispatch(checked, request, mayBlock);
            return;
        }
        var intents =
                lockWaits.awaitIntents(
                        checked.transactions(),
                        checked.footprint(),
                        request.user(),
                        checked.read().retainedBytes());
        request.continueAfter(intents, finished -> dispatch(checked, request, false));
    }

    /** Repeats a read that has met an intent, with a guard and ahead of new transactions. */
    private <R> void retryAfterIntents(CheckedRead<R> blocked, InFlightRequest<R> request) {
        CheckedRead<R> checked = blocked.withOvertakingFinishes(CheckedRead.GUARDED);
        lockWaits
                .read(
                        checked.transactions(),
                        checked.footprint(),
                        request.user(),
                        checked.read().retainedBytes(),
                        () ->
                                CompletableFuture.supplyAsync(
                                        () -> {
                                            respond(checked, request, ReadProgress.IGNORED);
                                            return true;
                                        },
                                        pool::submit))
                .exceptionally(failure -> {
                    request.fail(failure);
                    return false;
                });
    }

    private <R> void dispatch(
            CheckedRead<R> checked, InFlightRequest<R> request, boolean mayBlock) {
        Function<RegionPeer, @Nullable R> fromMemory = checked.read().fromMemory();
        Executor eventLoop = request.context().memoryReadExecutor();
        if (fromMemory == null || eventLoop == null) {
            schedule(checked, request, mayBlock);
            return;
        }
        eventLoop.execute(() -> {
            R response;
            try {
                response =
                        request.context().hasResponseCapacity()
                                ? checked.<@Nullable R>run(fromMemory)
                                : null;
            } catch (BlockedException _) {
                retryWhenUnblocked(checked, request);
                return;
            } catch (RuntimeException | Error e) {
                fail(request, e);
                return;
            }
            if (response == null) {
                schedule(checked, request, false);
            } else {
                checked.onResponse().accept(response);
            }
        });
    }

    /** Runs a read that may block, on this thread if that is allowed and otherwise on the pool. */
    private <R> void schedule(
            CheckedRead<R> checked, InFlightRequest<R> request, boolean mayBlock) {
        if (mayBlock) {
            run(checked, request, ReadProgress.IGNORED);
            return;
        }
        try {
            CallerIdentity caller = request.context().caller();
            Consumer<ReadProgress> task = progress -> run(checked, request, progress);
            if (checked.read().isLongScan()) {
                pool.submitScan(caller, checked.read().retainedBytes(), task);
            } else {
                pool.submit(caller, checked.read().retainedBytes(), task);
            }
        } catch (RuntimeException e) {
            request.fail(e);
        }
    }

    private <R> void run(
            CheckedRead<R> checked, InFlightRequest<R> request, ReadProgress progress) {
        try {
            respond(checked, request, progress);
        } catch (BlockedException _) {
            retryWhenUnblocked(checked, request);
        }
    }

    private <R> void retryWhenUnblocked(CheckedRead<R> checked, InFlightRequest<R> request) {
        KvOperation.ExtensionWaits waits = checked.read().waits();
        if (waits == null) {
            retryAfterIntents(checked, request);
            return;
        }
        var unblocked =
                waits.extension()
                        .awaitUnblocked(
                                checked.region(),
                                request.user(),
                                checked.read().retainedBytes(),
                                request.timeout());
        request.continueAfter(unblocked, _ -> schedule(checked, request, false));
    }

    /** Completes the request, unless an intent blocks it or the pool postpones it. */
    private <R> void respond(
            CheckedRead<R> checked, InFlightRequest<R> request, ReadProgress progress) {
        if (request.context().isCancelled()) {
            request.fail(CANCELLED);
            return;
        }
        // Lock holders and lease checks depend on these reads, whose responses are usually small.
        boolean isEssential =
                request.method() == KvMethod.CAS_GET
                        || request.method() == KvMethod.CAS_GET_VERSION
                        || request.method() == KvMethod.LEASE_GET
                        || request.method() == KvMethod.EXTENSION_GET;
        boolean hasCapacity = request.context().hasResponseCapacity();
        if (!hasCapacity && !isEssential) {
            request.fail(RegionErrors.serverIsBusy(RejectionReason.RESPONSE_MEMORY));
            return;
        }
        R response;
        try {
            response =
                    checked.runOnStorage(bytes -> {
                        if (request.context().isCancelled()) {
                            throw new CancellationException();
                        }
                        progress.advance(bytes);
                    });
        } catch (CancellationException _) {
            request.fail(CANCELLED);
            return;
        } catch (BlockedException | ReadPool.PostponedException e) {
            throw e;
        } catch (RuntimeException | Error e) {
            fail(request, e);
            return;
        }
        if (hasCapacity || request.context().hasCapacityFor(response)) {
            checked.onResponse().accept(response);
        } else {
            request.fail(RegionErrors.serverIsBusy(RejectionReason.RESPONSE_MEMORY));
        }
    }

    private void fail(InFlightRequest<?> request, Throwable failure) {
        request.fail(failure); // first, because reporting corruption shuts the store down
        if (failure instanceof DataCorruptionException) {
            onCorruption.accept(failure);
        }
    }

    private <R> CheckedRead<R> begin(RegionContext target, Read<R> read, Consumer<R> onResponse) {
        RegionPeer region =
                allowsAnyReplica(target) ? router.replica(target) : router.leader(target);
        long epochVersion =
                target.hasRegionEpoch()
                        ? target.getRegionEpoch().getVersion()
                        : region.epochVersion();
        if (allowsAnyReplica(target)) {
            region.checkIsMember();
            region.checkEpochVersion(
                    epochVersion); // a scan resumes at the end of the client's route
        }
        read.scope().checkWithin(region);
        if (!allowsAnyReplica(target) && read.footprint() != Footprint.NONE) {
            region.checkExpiryCaughtUp();
        }
        return new CheckedRead<>(
                read,
                onResponse,
                region,
                region.metadata().snapshotInstallCount(),
                epochVersion,
                target.getStaleRead() && target.getSnapshotTimestamp() == 0,
                allowsAnyReplica(target) ? Footprint.NONE : read.footprint(),
                0);
    }

    /** Such a read needs no ReadIndex and ignores intents. */
    static boolean allowsAnyReplica(RegionContext target) {
        return target.getStaleRead() || target.getSnapshotTimestamp() != 0;
    }
}

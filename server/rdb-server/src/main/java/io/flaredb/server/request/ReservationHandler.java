package io.flaredb.server.request;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.TransactionPriority;
import io.flaredb.server.admission.KeyReservations;
import io.flaredb.server.admission.WriteAdmission;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.server.transaction.LockWaitQueue;
import io.flaredb.server.transaction.WaitPolicy;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Executes reads that reserve their key, and enforces the reservations on writes. Never blocks.
 * Thread-safe.
 */
final class ReservationHandler {
    /** The longest wait of one request. It is below the client's shortest hedge delay. */
    private static final long MAX_WAIT_MILLIS = 40;

    private static final Duration RESERVED_BACKOFF = Duration.ofMillis(5);

    /** A key at this version cannot be written, because no higher version exists. */
    private static final long LAST_VERSION = -1L;

    private static final RaftCommand.Write NO_OP =
            new RaftCommand.Write(new Command.DeleteCommitRecords(List.of()));

    private final KeyReservations reservations;
    private final RegionRouter router;
    private final WriteAdmission admission;
    private final ReadHandler reads;
    private final LockWaitQueue lockWaits;

    ReservationHandler(
            KeyReservations reservations,
            RegionRouter router,
            WriteAdmission admission,
            ReadHandler reads,
            LockWaitQueue lockWaits) {
        this.lockWaits = lockWaits;
        this.reservations = reservations;
        this.router = router;
        this.admission = admission;
        this.reads = reads;
    }

    /** Waits briefly for a reservation, and reads the key if it is granted. */
    <R> void reserve(
            RegionContext target,
            KvOperation.Reserve<R> reserve,
            long owner,
            InFlightRequest<R> request) {
        Bytes key = reserve.key();
        long updateId = reserve.reservation().updateId();
        if (reserve.reservation().duration().isZero()) {
            reservations.release(key, owner, updateId, false);
            request.succeed(reserve.notGranted());
            return;
        }
        CompletableFuture<Boolean> granted;
        try {
            LeaderTenure tenure = router.tenure(target);
            reserve.scope().checkWithin(tenure.peer());
            granted =
                    reservations
                            .enqueue(key, owner, reserve.reservation())
                            .orTimeout(MAX_WAIT_MILLIS, TimeUnit.MILLISECONDS)
                            .handle((unused, unused2) -> true)
                            .thenCompose(unused -> claim(tenure, reserve, owner))
                            .thenCompose(grant ->
                                    switch (grant) {
                                        case DENIED -> CompletableFuture.completedFuture(false);
                                        case GRANTED -> CompletableFuture.completedFuture(true);
                                        case GRANTED_WITH_WRITES_IN_FLIGHT ->
                                                proposeBarrier(tenure);
                                    });
        } catch (RuntimeException e) {
            request.fail(e);
            return;
        }
        granted.whenComplete((isGranted, failure) -> {
            if (failure != null) {
                request.fail(failure);
            } else if (isGranted) {
                reads.read(target, reserve.read(), request, false); // this may be a Raft thread
            } else {
                request.succeed(reserve.notGranted());
            }
        });
    }

    /** An exclusive update starts between the reservations of two transactions, like a write. */
    private CompletableFuture<KeyReservations.Grant> claim(
            LeaderTenure tenure, KvOperation.Reserve<?> reserve, long owner) {
        Bytes key = reserve.key();
        KeyReservations.Request update = reserve.reservation();
        if (!update.exclusive()) {
            return CompletableFuture.completedFuture(
                    reservations.claim(key, owner, update.updateId()));
        }
        return lockWaits.write(
                tenure.transactions(),
                failingSwap(key),
                WaitPolicy.DEFAULT,
                () -> {
                    var unused = reservations.enqueue(key, owner, update); // it may have expired
                    return CompletableFuture.completedFuture(
                            reservations.claim(key, owner, update.updateId()));
                });
    }

    /** Reserves the keys of a transaction's read, and then reads them. */
    <R> void readWithPriority(
            RegionContext target,
            KvOperation.Read<R> read,
            boolean mayWrite,
            InFlightRequest<R> request) {
        TransactionPriority priority =
                mayWrite
                        ? target.getPriority()
                        : target.getPriority().toBuilder().clearExclusive().build();
        Footprint keys = read.footprint();
        Futures.started(
                        () -> {
                            LeaderTenure tenure = router.tenure(target);
                            read.scope().checkWithin(tenure.peer());
                            return lockWaits
                                    .reserve(
                                            tenure.transactions(),
                                            priority,
                                            keys,
                                            read.retainedBytes(),
                                            mayWrite)
                                    .thenCompose(unused -> awaitEarlierWrites(tenure, keys));
                        })
                .whenComplete((unused, failure) -> {
                    if (failure == null) {
                        reads.read(target, read, request, false);
                    } else {
                        request.fail(failure);
                    }
                });
    }

    private CompletableFuture<Boolean> awaitEarlierWrites(LeaderTenure tenure, Footprint read) {
        if (reservations.isHeldExclusively(read.readKeys(), read.ranges())) {
            throw reservedByUpdate(); // the transaction keeps its reservation, so it is next
        }
        return tenure.peer().proposer().isIdle()
                ? CompletableFuture.completedFuture(true)
                : proposeBarrier(tenure);
    }

    WaitPolicy waitPolicyOf(KvOperation.Write<?> write) {
        return write.updateId() != 0
                        && reservations.isHeldExclusively(write.command().keys(), List.of())
                ? WaitPolicy.FIRST
                : WaitPolicy.DEFAULT;
    }

    /**
     * Returns whether a transaction writes a key that an update or an older transaction is about to
     * write. It then conflicts at once, and thereby gains priority.
     */
    boolean losesToReservation(LeaderTenure tenure, Command command, WaitPolicy policy) {
        return command instanceof Command.Prepare part
                && !part.reportsVersions()
                && (lockWaits.isReservedExclusively(tenure.transactions(), part, policy)
                        || (!reservations.isEmpty()
                                && reservations.isHeldExclusively(
                                        Footprint.of(part).writtenKeys(), List.of())));
    }

    private static RegionException reservedByUpdate() {
        return RegionErrors.serverIsBusy(RESERVED_BACKOFF, "a running update has reserved the key");
    }

    /**
     * Completes with true when all earlier proposals have been applied. Without this barrier, a
     * write in flight would change the key just after the holder's read. A failed barrier costs at
     * most one conflict, and the read detects a lost leadership itself.
     */
    private CompletableFuture<Boolean> proposeBarrier(LeaderTenure tenure) {
        return admission
                .propose(tenure, NO_OP, WriteAdmission.UNBATCHED, null, unused -> true)
                .exceptionally(unused -> true);
    }

    /**
     * Returns the command to propose for a write.
     *
     * <p>An update that does not hold a reserved key becomes a swap that conflicts. The conflict
     * must come from the log: the request may be the retry of a write that was applied, and
     * deduplication then returns the original result.
     *
     * @throws RegionException ServerIsBusy, if an exclusive reservation blocks the write
     */
    Command admit(KvOperation.Write<?> write, long owner) {
        if (!reservations.isEmpty()) {
            for (Bytes key : Footprint.of(write.command()).writtenKeys()) {
                if (reservations.admitWrite(key, owner, write.updateId())) {
                    continue;
                }
                if (write.updateId() == 0) {
                    throw reservedByUpdate();
                }
                return failingSwap(key);
            }
        }
        return write.command();
    }

    /** Ends the reservation of an update whose write has been applied. */
    void onApplied(Bytes key, long owner, long updateId) {
        reservations.release(key, owner, updateId, true);
    }

    private static Command failingSwap(Bytes key) {
        return new Command.CompareAndSwap(key, LAST_VERSION, Bytes.EMPTY);
    }
}

package io.flaredb.server.write;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.CongestionWindow;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.admission.WriteAdmission;
import io.flaredb.server.admission.WriteThrottle;
import io.flaredb.server.contention.FinishBatcher;
import io.flaredb.server.contention.LockWaitQueue;
import io.flaredb.server.lease.AttachmentChecker;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionProposer;
import io.flaredb.server.write.WriteStage.Verdict;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Takes the writes of clients through the stages of a region's leader; see {@link #stages}.
 *
 * <p>A write switches threads only when a stage parks it. Its memory and permits are released
 * before its caller learns the outcome. Never blocks. Thread-safe.
 */
public final class WritePipeline {
    /** Appends a write immediately, for callers that have no other writes to batch with it. */
    public static final Executor UNBATCHED = Runnable::run;

    private final FinishBatcher finishes;
    private final LockWaitQueue lockWaits;
    private final AttachmentChecker leases;
    private final WriteAdmission admission;
    private final WriteThrottle throttle;
    private final List<WriteStage> stages = stages();

    public WritePipeline(
            FinishBatcher finishes,
            LockWaitQueue lockWaits,
            AttachmentChecker leases,
            WriteAdmission admission,
            WriteThrottle throttle) {
        this.finishes = finishes;
        this.lockWaits = lockWaits;
        this.leases = leases;
        this.admission = admission;
        this.throttle = throttle;
    }

    /**
     * The stages of a write, in order. The waits for keys and leases precede admission, so that the
     * requests for which it waits can still be admitted.
     */
    private List<WriteStage> stages() {
        return List.of(
                this::awaitExtension, // the queue of an extension, such as the etcd API
                this::delayFinish, // a commit's second phase waits to share a log entry
                this::awaitKeys, // the locks of transactions, and reserved keys
                this::checkLeases, // the leases in other regions to which it attaches keys
                this::admit, // disk space and memory; no restore and no backlog of expiries
                this::countInFlight, // no leader transfer or merge; a later transfer waits for it
                this::awaitBandwidth, // bulk data enters the log only as fast as it commits
                this::awaitSnapshotCut, // writes pause briefly while a read snapshot opens
                this::replicate, // the Raft log, if the tenure continues, and the state machine
                this::checkResult); // a blocked write returns to the first stage
    }

    /**
     * Starts a write.
     *
     * @return completes when the write is durable on a majority and applied. After a {@link
     *     RegionException} or a {@link BlockedException}, the write has had no effect.
     */
    public CompletableFuture<DedupResult> submit(PendingWrite write) {
        write.start(stages);
        return write.outcome();
    }

    private Verdict awaitExtension(PendingWrite write) {
        return write.extensionStage().enter(write);
    }

    private Verdict delayFinish(PendingWrite write) {
        TransactionTable table = write.tenure().transactions();
        if (write.command() instanceof Command.Finish finish
                && finish.commit()
                && !lockWaits.isInUse(table)) {
            return write.parkUntil(finishes.nextFlush(table));
        }
        finishes.flush(table); // the delayed ones join this write
        return Verdict.PASS;
    }

    /** A resumed write is not checked again, because the state machine enforces the locks. */
    private Verdict awaitKeys(PendingWrite write) {
        TransactionTable table = write.tenure().transactions();
        Command command = write.command();
        RejectionReason blockedBy = write.takeBlockedBy();
        if (write.place == null) {
            if (command == null || LockWaitQueue.hasItsLocks(table, command)) {
                return passUnlessBlocked(blockedBy);
            }
            if (blockedBy == null && !lockWaits.mustWait(table, command, write.policy())) {
                return Verdict.PASS;
            }
            WriteCaller caller = write.caller();
            write.place =
                    lockWaits.newWaiter(
                            table, command, write.policy(), caller.user(), caller.timeout(), write);
        }
        lockWaits.park(write.place, blockedBy);
        return Verdict.PARKED;
    }

    private static Verdict passUnlessBlocked(@Nullable RejectionReason blockedBy) {
        if (blockedBy != null) {
            throw new BlockedException(blockedBy);
        }
        return Verdict.PASS;
    }

    private Verdict checkLeases(PendingWrite write) {
        Command command = write.command();
        Map<Bytes, List<Bytes>> attached = command == null ? Map.of() : command.attachedKeys();
        if (attached.isEmpty()) {
            return Verdict.PASS;
        }
        WriteCaller caller = write.caller();
        AttachmentChecker.Check check =
                leases.begin(
                        attached,
                        write.tenure().range(),
                        caller.user(),
                        write.sizeBytes(),
                        caller::mustNotSeeBoundaries);
        write.onAttemptEnd(check.end());
        // The rejection is logged, because an earlier attempt may have succeeded.
        return write.parkUntil(
                check.endedLease(),
                ended -> ended.map(Command.RejectEndedLease::new).ifPresent(write::replaceCommand));
    }

    private Verdict admit(PendingWrite write) {
        var memory =
                admission.admit(
                        write.region(), write.entry(), write.sizeBytes(), write.caller().user());
        write.onAttemptEnd(memory::close);
        return Verdict.PASS;
    }

    private Verdict countInFlight(PendingWrite write) {
        RegionProposer proposer = write.region().proposer();
        proposer.beginProposal();
        write.onAttemptEnd(proposer::endProposal);
        write.region().checkNotFrozen();
        return Verdict.PASS;
    }

    private Verdict awaitBandwidth(PendingWrite write) {
        if (write.sizeBytes() < CongestionWindow.MIN_REQUEST_BYTES || write.entry().isRenewal()) {
            return Verdict.PASS;
        }
        return write.parkUntil(
                throttle.acquire(
                        write.region().descriptor(),
                        write.sizeBytes(),
                        write.caller().callTimeLeft()),
                permit -> write.onAttemptEnd(() -> permit.complete(write.isApplied())));
    }

    private Verdict awaitSnapshotCut(PendingWrite write) {
        return write.parkUntil(
                write.region().proposer().barrier().enter(write.entry()), write::onAttemptEnd);
    }

    private Verdict replicate(PendingWrite write) {
        RegionProposer proposer = write.region().proposer();
        return write.parkUntil(
                proposer.appendBatched(
                        write.entry(),
                        write.sizeBytes(),
                        write.tenure(),
                        write.caller().executor()),
                write::setApplied);
    }

    private Verdict checkResult(PendingWrite write) {
        ApplyResult applied = write.region().proposer().requireInRange(write.applied());
        write.region().dispute().checkAcknowledgement(); // fails if the replicas differ
        return switch (applied) {
            case ApplyResult.Completed(DedupResult.Expired(long minSessionStartMillis)) ->
                    throw RegionErrors.sessionExpired(minSessionStartMillis);
            case ApplyResult.Completed _ -> Verdict.PASS;
            case ApplyResult.Blocked(RejectionReason reason) -> {
                write.setBlockedBy(reason);
                yield Verdict.RESTART;
            }
            case ApplyResult.Rejected(String reason) -> throw new IllegalArgumentException(reason);
            default -> throw new IllegalStateException("unexpected result of a write: " + applied);
        };
    }
}

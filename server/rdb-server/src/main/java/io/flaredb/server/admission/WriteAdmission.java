package io.flaredb.server.admission;

import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.restore.RestorePhase;
import io.flaredb.net.flow.CongestionWindow;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionProposer;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.engine.StorageEngine;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Admits client writes to the Raft log while the store has enough disk space and memory, and at the
 * rate at which they commit. Thread-safe.
 */
public final class WriteAdmission {
    /** Proposes a write immediately, for callers that have no other writes to batch with it. */
    public static final Executor UNBATCHED = Runnable::run;

    private final StorageEngine engine;
    private final WriteThrottle throttle;
    private final MemoryBudget budget;

    public WriteAdmission(StorageEngine engine, WriteThrottle throttle, long budgetBytes) {
        this.engine = engine;
        this.throttle = throttle;
        this.budget = new MemoryBudget(HeapBudget.WRITES, budgetBytes);
    }

    /**
     * Proposes a client command. Never blocks. The caller must have checked that the tenure's range
     * contains the command's keys.
     *
     * @param executor submits the proposal and completes the future. Commands that are queued
     *     before it runs share one log entry.
     * @param remaining the time until the caller's deadline, or null if it has none
     * @param toResult converts the apply result; an exception fails the future
     * @return completes when the command is durable on a majority and applied. Fails with {@link
     *     RegionException} if the command had no effect; after any other failure of the proposal
     *     its outcome is unknown.
     * @throws NotWritableException if the command adds data and the disk is nearly full
     * @throws RegionException ServerIsBusy, if the memory budget or the disk reserve is exhausted
     *     or admission is closed; StoreNotWritable, if too many followers have full disks
     */
    public <R> CompletableFuture<R> propose(
            LeaderTenure tenure,
            RaftCommand.ClientCommand command,
            String user,
            Executor executor,
            @Nullable Duration remaining,
            Function<ApplyResult, R> toResult) {
        RegionPeer region = tenure.peer();
        if (region.isRestoring() && !isAllowedDuringRestore(command)) {
            region.checkNotRestoring();
        }
        if (command instanceof RaftCommand.ClientWrite write
                && !(write.command() instanceof Command.NonCas)) {
            region.checkExpiryCaughtUp();
        }
        int sizeBytes = RaftCommandCodec.sizeOf(command);
        checkDiskSpace(region, command, sizeBytes);
        // Other requests wait for the locks that a Finish releases.
        boolean isUrgent =
                command.isRenewal() || command instanceof RaftCommand.Write(Command.Finish _);
        var reserved = budget.tryReserveRequest(user, sizeBytes, isUrgent);
        if (reserved == null) {
            throw RegionErrors.serverIsBusy(
                    budget.isClosed()
                            ? RejectionReason.SHUTTING_DOWN
                            : RejectionReason.WRITE_MEMORY);
        }
        RegionProposer.ProposalGate gate =
                sizeBytes < CongestionWindow.MIN_REQUEST_BYTES || command.isRenewal()
                        ? Supplier::get
                        : proposal ->
                                throttle.submit(
                                        region.descriptor(), sizeBytes, remaining, proposal);
        return region.proposer()
                .propose(command, sizeBytes, tenure, executor, gate, reserved::close, toResult);
    }

    private static boolean isAllowedDuringRestore(RaftCommand.ClientCommand command) {
        return switch (command) {
            case RaftCommand.Write write -> RestorePhase.alwaysAllows(write.command());
            case RaftCommand.IdempotentWrite write -> RestorePhase.alwaysAllows(write.command());
            case RaftCommand.ResolveWrite _ -> true;
        };
    }

    /** Lets only commands that add no data use the reserved disk space. */
    private void checkDiskSpace(RegionPeer region, RaftCommand command, int sizeBytes) {
        DiskSpaceMonitor space = engine.diskSpace();
        if (command.addsData()) {
            region.space().checkSpaceForData();
        } else if (!space.isLow()) {
            engine.spaceGuard().checkWritable();
        } else if (!space.tryUseReserve(budget.usedBytes() + sizeBytes)) {
            throw RegionErrors.serverIsBusy(
                    RejectionReason.NOT_WRITABLE,
                    "disk full, and the space reserved for deletes is exhausted");
        }
    }

    /** Rejects all further writes. Writes that are in flight continue. */
    public void close() {
        budget.close();
    }

    /** Returns whether no writes are in flight. */
    public boolean isIdle() {
        return budget.usedBytes() == 0;
    }
}

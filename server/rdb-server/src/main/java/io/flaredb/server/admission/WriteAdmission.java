package io.flaredb.server.admission;

import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.restore.RestorePhase;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.engine.StorageEngine;

/** Admits client writes while the store has enough disk space and memory. Thread-safe. */
public final class WriteAdmission {
    private final StorageEngine engine;
    private final MemoryBudget budget;

    public WriteAdmission(StorageEngine engine, long budgetBytes) {
        this.engine = engine;
        this.budget = new MemoryBudget(HeapBudget.WRITES, budgetBytes);
    }

    /**
     * Reserves the memory of a write. The caller must close the reservation.
     *
     * @throws NotWritableException if the command adds data and the disk is nearly full
     * @throws RegionException ServerIsBusy, if the memory budget or the disk reserve is exhausted,
     *     admission is closed, or the region is being restored or has a backlog of expiries;
     *     StoreNotWritable, if too many followers have full disks
     */
    public MemoryBudget.Reservation admit(
            RegionPeer region, RaftCommand.ClientCommand command, int sizeBytes, String user) {
        if (region.isRestoring() && !isAllowedDuringRestore(command)) {
            region.checkNotRestoring();
        }
        if (command instanceof RaftCommand.ClientWrite write
                && !(write.command() instanceof Command.NonCas)) {
            region.checkExpiryCaughtUp();
        }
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
        return reserved;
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

package io.flaredb.etcd.apply;

import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.DueWork;
import io.flaredb.etcd.proto.LeaseCaller;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrantResponse;
import io.flaredb.etcd.proto.LeaseRenewal;
import io.flaredb.etcd.proto.PendingWrite;
import io.flaredb.etcd.proto.RenewedLeases;
import io.flaredb.kv.command.Outage;
import io.flaredb.kv.lease.LeaseRecord;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.cas.KeyExpiry;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Executes the lease commands of a key space. Deadlines, owners and grace periods are those of
 * FlareDB's own leases. Unlike there, the end of a lease deletes its keys atomically.
 */
final class EtcdLeases {
    private static final long MIN_TTL_SECONDS = 2;

    private final KeySpaceUpdate update;
    private final LeaseCaller caller;

    EtcdLeases(KeySpaceUpdate update, LeaseCaller caller) {
        this.update = update;
        this.caller = caller;
    }

    LeaseGrantResponse grant(LeaseGrantRequest request) {
        EtcdError.LEASE_TTL_TOO_LARGE.throwIf(request.getTTL() > KeySpaceLayout.MAX_TTL_SECONDS);
        LeaseRecord existing = update.reader().lease(request.getID());
        if (existing != null) {
            throw MvccReader.hasEnded(existing)
                    ? new BlockedException(RejectionReason.LARGE_WRITE)
                    : EtcdError.LEASE_EXISTS.exception();
        }
        long count = update.state.getLeaseCount();
        if (count >= update.limits.leases()) {
            throw EtcdException.limitExceeded(
                    "the key space has %d leases, which is the maximum; revoke some"
                            .formatted(count));
        }
        long owned = caller.getAdmin() ? 0 : update.reader().leaseCount(caller.getUser());
        if (owned >= update.limits.leasesPerUser()) {
            throw EtcdException.limitExceeded(
                    "user \"%s\" has %d leases in the key space, which is the maximum; revoke some"
                            .formatted(caller.getUser(), owned));
        }
        long ttl = Math.max(MIN_TTL_SECONDS, request.getTTL());
        update.countLease(caller.getUser(), 1);
        restart(request.getID(), TimeUnit.SECONDS.toMillis(ttl), caller.getUser());
        return LeaseGrantResponse.newBuilder().setID(request.getID()).setTTL(ttl).build();
    }

    RenewedLeases renew(LeaseRenewal renewal) {
        List<@Nullable LeaseRecord> leases = new ArrayList<>();
        renewal.getIdsList().forEach(id -> leases.add(findAccessible(id)));
        RenewedLeases.Builder renewed = RenewedLeases.newBuilder();
        for (int i = 0; i < leases.size(); i++) {
            LeaseRecord lease = leases.get(i);
            if (lease != null) {
                restart(renewal.getIds(i), lease.ttlMillis(), lease.owner());
            }
            renewed.addTtls(lease == null ? 0 : TimeUnit.MILLISECONDS.toSeconds(lease.ttlMillis()));
        }
        return renewed.build();
    }

    void revoke(long id) {
        LeaseRecord lease = EtcdError.LEASE_NOT_FOUND.throwIfNull(findAccessible(id));
        if (!tryEnd(id, lease)) {
            throw new BlockedException(
                    MvccReader.hasPendingWrite(update.state)
                            ? RejectionReason.LARGE_WRITE
                            : RejectionReason.LOG_ENTRY_FULL);
        }
    }

    /** Each write of a lease's record puts it back in the leader's deadline queue. */
    void expire(DueWork work) {
        Outage outage = new Outage(work.getOutageEndMs(), work.getOutageDurationMs());
        long nowMillis = update.regionTimeMillis();
        for (long id : work.getLeaseIdsList()) {
            LeaseRecord lease = update.reader().lease(id);
            if (lease == null || !lease.deadline().hasPassed(nowMillis)) {
                continue;
            }
            if (lease.deadline().equals(MvccReader.NOT_STARTED)) {
                restart(id, lease.ttlMillis(), lease.owner());
                continue;
            }
            LeaseRecord extended = MvccReader.hasEnded(lease) ? lease : lease.extendedAfter(outage);
            if (!extended.deadline().hasPassed(nowMillis)) {
                update.writer.putLease(id, extended);
            } else if (!tryEnd(id, lease)) {
                update.writer.putLease(id, lease);
            }
        }
    }

    private @Nullable LeaseRecord findAccessible(long id) {
        LeaseRecord lease = update.reader().liveLease(id);
        if (lease != null && !lease.isAccessibleTo(caller.getAdmin() ? null : caller.getUser())) {
            throw EtcdError.PERMISSION_DENIED.exception();
        }
        return lease;
    }

    private void restart(long id, long ttlMillis, String owner) {
        var deadline = KeyExpiry.Deadline.after(update.regionTimeMillis(), ttlMillis);
        update.writer.putLease(id, new LeaseRecord(ttlMillis, deadline, 0, owner));
    }

    /**
     * Ends a lease, and deletes its keys in one revision. If they exceed a whole allowance, that
     * becomes a pending write. Returns false, without a change, if the keys need a new allowance,
     * or if a write is pending.
     */
    private boolean tryEnd(long id, LeaseRecord lease) {
        EntryAllowance allowance = update.allowance;
        if (MvccReader.hasPendingWrite(update.state) || !allowance.tryScanLease(id)) {
            return false;
        }
        var write = PendingWrite.newBuilder().setLease(id).build();
        var deletion = new LeaseDeletion(update, write, allowance.remainingBytes());
        if (deletion.isComplete()) {
            deletion.execute(update.state.getRevision() + 1);
            return true;
        }
        boolean exceedsWholeAllowance = !allowance.hasUsedMemory();
        allowance.exhaust(); // or each further command could repeat the scan
        if (exceedsWholeAllowance) {
            update.writer.putLease(id, lease.withDeadline(new KeyExpiry.Deadline(0)));
            new SteppedWrite(update).start(write);
        }
        return exceedsWholeAllowance;
    }
}

package io.flaredb.kv.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.Outage;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.meta.RegionVariable;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Executes the lease commands of one storage batch. Confined to the apply thread. */
public final class LeaseExecutor {
    private static final CommandResult WRITTEN = new CommandResult.Written();

    private final StorageBatch batch;
    private final KeyRange range;
    private final LeaseCounts counts;
    private final List<LeaseUpdate> updates = new ArrayList<>();

    /**
     * Creates the executor of a batch.
     *
     * @param range the region's key range, which also contains the IDs of its leases
     */
    public LeaseExecutor(StorageBatch batch, KeyRange range, LeaseCounts counts) {
        this.batch = batch;
        this.range = range;
        this.counts = counts;
    }

    /**
     * Executes one command.
     *
     * @throws IllegalArgumentException if a new lease ID is outside the region; the command then
     *     has no effect
     */
    public CommandResult execute(Command.LeaseCommand command) {
        return switch (command) {
            case Command.GrantLease grant -> grant(grant);
            case Command.RenewLeases(var leaseIds, var requester) -> renew(leaseIds, requester);
            case Command.RevokeLease(var leaseId, var requester) -> revoke(leaseId, requester);
            case Command.ExpireLeases(var leaseIds, var outage) -> expire(leaseIds, outage);
        };
    }

    /**
     * Returns an ended lease of this region to which a write would attach a key, or null if there
     * is none. The leader has checked the leases of other regions before it proposed the write.
     */
    public @Nullable Bytes findEndedLease(Command command) {
        Set<Bytes> leaseIds = command.attachedLeases();
        if (leaseIds.isEmpty()) {
            return null;
        } // most writes need no iterator
        for (Bytes leaseId : leaseIds) {
            if (range.contains(leaseId) && batch.getLease(leaseId) == null) {
                return leaseId;
            }
        }
        return null;
    }

    /** Returns the changes so far, in order. */
    public List<LeaseUpdate> updates() {
        return Collections.unmodifiableList(updates);
    }

    /** Reverts the cached counts. Call it if the batch is not committed. */
    public void discard() {
        if (!updates.isEmpty()) {
            counts.invalidate();
        }
    }

    private CommandResult grant(Command.GrantLease grant) {
        if (counts.total() >= grant.regionLimit()) {
            return new CommandResult.TooManyLeases(false, grant.regionLimit());
        }
        if (counts.ownedBy(grant.owner()) >= grant.ownerLimit()) {
            return new CommandResult.TooManyLeases(true, grant.ownerLimit());
        }
        long last = batch.variable(RegionVariable.LEASE_SEQUENCE);
        long sequence = (isAboveVersionBase(last) ? last : batch.versionBase()) + 1;
        if (sequence == 0) {
            throw new IllegalArgumentException("the region has no lease ID left");
        }
        ByteBuffer id = ByteBuffer.allocate(2 * Long.BYTES).putLong(grant.idPrefix());
        Bytes leaseId = Bytes.wrap(id.putLong(sequence).array());
        checkInRegion(leaseId);
        batch.raise(RegionVariable.LEASE_SEQUENCE, sequence);
        counts.add(grant.owner(), 1);
        put(leaseId, started(grant.ttlMillis(), grant.owner()), LeaseUpdate.Kind.GRANTED);
        return new CommandResult.LeaseGranted(leaseId);
    }

    private CommandResult renew(List<Bytes> leaseIds, @Nullable String requester) {
        Map<Bytes, LeaseRecord> renewable = new LinkedHashMap<>();
        for (Bytes leaseId : leaseIds) {
            LeaseRecord lease = find(leaseId);
            if (lease != null && !lease.isAccessibleTo(requester)) {
                return new CommandResult.LeaseDenied(leaseId);
            }
            // A recovery that raised the version base may have lost the end of an older lease.
            if (lease != null && isAboveVersionBase(sequenceOf(leaseId))) {
                renewable.put(leaseId, lease);
            }
        }
        renewable.forEach((leaseId, lease) ->
                put(leaseId, started(lease.ttlMillis(), lease.owner()), LeaseUpdate.Kind.RENEWED));
        return new CommandResult.LeasesRenewed(
                leaseIds.stream()
                        .map(renewable::get)
                        .map(lease -> lease == null ? 0 : lease.ttlMillis())
                        .toList());
    }

    private CommandResult revoke(Bytes leaseId, @Nullable String requester) {
        LeaseRecord lease = find(leaseId);
        if (lease == null) {
            return new CommandResult.LeaseEnded(leaseId);
        }
        if (!lease.isAccessibleTo(requester)) {
            return new CommandResult.LeaseDenied(leaseId);
        }
        end(leaseId, lease, LeaseUpdate.Kind.REVOKED);
        return WRITTEN;
    }

    private CommandResult expire(List<Bytes> leaseIds, Outage lastOutage) {
        long nowMillis = batch.variable(RegionVariable.REGION_TIME);
        for (Bytes leaseId : leaseIds) {
            LeaseRecord lease = find(leaseId);
            if (lease == null || !lease.deadline().hasPassed(nowMillis)) {
                continue;
            }
            LeaseRecord extended = lease.extendedAfter(lastOutage);
            if (extended.deadline().hasPassed(nowMillis)) {
                end(leaseId, lease, LeaseUpdate.Kind.EXPIRED);
            } else {
                put(leaseId, extended, LeaseUpdate.Kind.EXTENDED);
            }
        }
        return WRITTEN;
    }

    private @Nullable LeaseRecord find(Bytes leaseId) {
        Bytes stored = batch.getLease(leaseId);
        return stored == null ? null : LeaseRecord.decode(stored);
    }

    private void put(Bytes leaseId, LeaseRecord lease, LeaseUpdate.Kind kind) {
        updates.add(new LeaseUpdate(leaseId, kind, lease.deadline().regionTimeMillis()));
        batch.putLease(leaseId, lease.encode());
    }

    private void end(Bytes leaseId, LeaseRecord lease, LeaseUpdate.Kind kind) {
        counts.add(lease.owner(), -1);
        updates.add(new LeaseUpdate(leaseId, kind, lease.deadline().regionTimeMillis()));
        batch.deleteLease(leaseId);
    }

    /** Returns a lease whose TTL starts now. */
    private LeaseRecord started(long ttlMillis, String owner) {
        long nowMillis = batch.variable(RegionVariable.REGION_TIME);
        return new LeaseRecord(ttlMillis, KeyExpiry.Deadline.after(nowMillis, ttlMillis), 0, owner);
    }

    private boolean isAboveVersionBase(long sequence) {
        return Long.compareUnsigned(sequence, batch.versionBase()) > 0;
    }

    /** Regions share the column family, so any other ID would belong to another region's lease. */
    private void checkInRegion(Bytes leaseId) {
        if (!range.contains(leaseId)) {
            throw new IllegalArgumentException(
                    "lease ID %s is outside the region; use a random ID prefix"
                            .formatted(HexFormat.of().formatHex(leaseId.unsafeArray())));
        }
    }

    private static long sequenceOf(Bytes leaseId) {
        return ByteBuffer.wrap(leaseId.unsafeArray()).getLong(Long.BYTES);
    }
}

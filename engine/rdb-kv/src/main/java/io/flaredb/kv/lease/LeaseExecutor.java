package io.flaredb.kv.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.lease.StoredLease.State;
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
import org.jspecify.annotations.Nullable;

/** Executes the lease commands of one storage batch. Confined to the apply thread. */
public final class LeaseExecutor {
    private static final CommandResult WRITTEN = new CommandResult.Written();

    /** Deletes the keys of this region that an ended lease lists one by one. */
    public interface KeyExpirer {
        /** Deletes a key if it is attached to the lease. Returns false if that has to wait. */
        boolean tryExpire(Bytes key, Bytes leaseId);
    }

    private final StorageBatch batch;
    private final KeyRange range;
    private final LeaseCounts counts;
    private final List<LeaseUpdate> updates = new ArrayList<>();
    private long writtenBytes;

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
    public CommandResult execute(Command.LeaseCommand command, KeyExpirer expirer) {
        return switch (command) {
            case Command.GrantLease grant -> grant(grant);
            case Command.RenewLeases(var leaseIds, var requester) -> renew(leaseIds, requester);
            case Command.RevokeLease revoke -> revoke(revoke, expirer);
            case Command.ExpireLeases expire -> expire(expire, expirer);
            case Command.AddLeaseRanges(var additions) -> addRanges(additions);
            case Command.DeleteEndedLeases(var leaseIds) -> deleteEnded(leaseIds);
        };
    }

    /**
     * Makes the leases of this region list the keys that a write attaches to them. The leader has
     * done that for the leases of other regions before it proposed the write.
     *
     * @return a lease of this region that has ended, or null if the write may go on
     */
    public @Nullable Bytes prepareAttachments(Command command) {
        Map<Bytes, List<Bytes>> keysByLease = command.attachedKeys();
        if (keysByLease.isEmpty()) {
            return null; // most writes need no iterator
        }
        for (var attached : keysByLease.entrySet()) {
            Bytes leaseId = attached.getKey();
            if (range.contains(leaseId)) {
                StoredLease lease = findLive(leaseId);
                if (lease == null) {
                    return leaseId;
                }
                addRanges(
                        leaseId,
                        lease,
                        LeaseRanges.missing(lease.keys().list(), attached.getValue(), range));
            }
        }
        return null;
    }

    /** Returns the size of the leases that the batch has written. */
    public long writtenBytes() {
        return writtenBytes;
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
        Bytes leaseId =
                Bytes.wrap(
                        id.putLong(
                                        grant.tracksKeys()
                                                ? sequence | StoredLease.TRACKED_BIT
                                                : sequence)
                                .array());
        checkInRegion(leaseId);
        batch.raise(RegionVariable.LEASE_SEQUENCE, sequence);
        counts.add(grant.owner(), 1);
        LeaseRecord terms = started(grant.ttlMillis(), grant.owner());
        put(
                leaseId,
                grant.tracksKeys()
                        ? new StoredLease(terms, State.LIVE, LeaseRanges.NONE)
                        : new StoredLease(terms, State.UNTRACKED, LeaseRanges.ALL),
                LeaseUpdate.Kind.GRANTED);
        return new CommandResult.LeaseGranted(leaseId);
    }

    private CommandResult renew(List<Bytes> leaseIds, @Nullable String requester) {
        Map<Bytes, StoredLease> renewable = new LinkedHashMap<>();
        for (Bytes leaseId : leaseIds) {
            StoredLease lease = findLive(leaseId);
            if (lease != null && !lease.terms().isAccessibleTo(requester)) {
                return new CommandResult.LeaseDenied(leaseId);
            }
            // A recovery that raised the version base may have lost the end of an older lease.
            if (lease != null && !StoredLease.precedesRecovery(leaseId, batch.versionBase())) {
                renewable.put(leaseId, lease);
            }
        }
        renewable.forEach((leaseId, lease) -> {
            LeaseRecord terms = started(lease.terms().ttlMillis(), lease.terms().owner());
            put(leaseId, lease.withTerms(terms), LeaseUpdate.Kind.RENEWED);
        });
        return new CommandResult.LeasesRenewed(
                leaseIds.stream()
                        .map(renewable::get)
                        .map(lease -> lease == null ? 0 : lease.terms().ttlMillis())
                        .toList());
    }

    private CommandResult revoke(Command.RevokeLease revoke, KeyExpirer expirer) {
        Bytes leaseId = revoke.leaseId();
        StoredLease lease = findLive(leaseId);
        if (lease == null) {
            return new CommandResult.LeaseEnded(leaseId);
        }
        if (!lease.terms().isAccessibleTo(revoke.requester())) {
            return new CommandResult.LeaseDenied(leaseId);
        }
        end(
                leaseId,
                lease,
                LeaseUpdate.Kind.REVOKED,
                remainingKeys(leaseId, lease, revoke.tracksKeys(), expirer));
        return WRITTEN;
    }

    private CommandResult expire(Command.ExpireLeases expire, KeyExpirer expirer) {
        long nowMillis = batch.variable(RegionVariable.REGION_TIME);
        for (Bytes leaseId : expire.leaseIds()) {
            StoredLease lease = findLive(leaseId);
            if (lease == null || !lease.terms().deadline().hasPassed(nowMillis)) {
                continue;
            }
            LeaseRecord extended = lease.terms().extendedAfter(expire.lastOutage());
            if (extended.deadline().hasPassed(nowMillis)) {
                end(
                        leaseId,
                        lease,
                        LeaseUpdate.Kind.EXPIRED,
                        remainingKeys(leaseId, lease, expire.tracksKeys(), expirer));
            } else {
                put(leaseId, lease.withTerms(extended), LeaseUpdate.Kind.EXTENDED);
            }
        }
        return WRITTEN;
    }

    /**
     * Deletes the single keys in this region, and returns the ranges that the leader must clear.
     */
    private LeaseRanges remainingKeys(
            Bytes leaseId, StoredLease lease, boolean tracksKeys, KeyExpirer expirer) {
        if (lease.state() == State.UNTRACKED && !tracksKeys) {
            return LeaseRanges.NONE; // the leaders of its keys find out by themselves
        }
        if (StoredLease.precedesRecovery(leaseId, batch.versionBase())) {
            return LeaseRanges.ALL; // the recovery may have lost some of its ranges
        }
        List<KeyRange> remaining = new ArrayList<>();
        for (KeyRange keys : lease.keys().list()) {
            Bytes first = keys.startInclusive();
            if (!(LeaseRanges.isSingleKey(keys)
                    && range.contains(first)
                    && expirer.tryExpire(first, leaseId))) {
                remaining.add(keys);
            }
        }
        return LeaseRanges.encode(remaining);
    }

    private void end(
            Bytes leaseId, StoredLease lease, LeaseUpdate.Kind kind, LeaseRanges remaining) {
        LeaseRecord terms = lease.terms();
        counts.add(terms.owner(), -1);
        updates.add(new LeaseUpdate(leaseId, kind, terms.deadline().regionTimeMillis(), remaining));
        if (remaining.isEmpty()) {
            batch.deleteLease(leaseId);
        } else {
            write(leaseId, new StoredLease(terms, State.ENDED, remaining));
        }
    }

    private CommandResult addRanges(List<Command.AddLeaseRanges.Addition> additions) {
        for (var addition : additions) {
            StoredLease lease = findLive(addition.leaseId());
            if (lease == null) {
                return new CommandResult.LeaseEnded(addition.leaseId());
            }
            addRanges(addition.leaseId(), lease, addition.ranges());
        }
        return WRITTEN;
    }

    private void addRanges(Bytes leaseId, StoredLease lease, List<KeyRange> ranges) {
        if (!ranges.isEmpty()) {
            write(
                    leaseId,
                    new StoredLease(lease.terms(), lease.state(), lease.keys().with(ranges)));
        }
    }

    private CommandResult deleteEnded(List<Bytes> leaseIds) {
        leaseIds.stream().filter(leaseId -> findLive(leaseId) == null).forEach(batch::deleteLease);
        return WRITTEN;
    }

    private @Nullable StoredLease findLive(Bytes leaseId) {
        return StoredLease.decodeLive(batch.getLease(leaseId));
    }

    private void put(Bytes leaseId, StoredLease lease, LeaseUpdate.Kind kind) {
        updates.add(new LeaseUpdate(leaseId, kind, lease.terms().deadline().regionTimeMillis()));
        write(leaseId, lease);
    }

    private void write(Bytes leaseId, StoredLease lease) {
        Bytes stored = lease.encode();
        writtenBytes += stored.size();
        batch.putLease(leaseId, stored);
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
}

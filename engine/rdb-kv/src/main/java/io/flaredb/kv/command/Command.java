package io.flaredb.kv.command;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.cas.KeyExpiry;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * A client's write to one region. Its result is determined when it is applied, in log order.
 *
 * <p>Raw and CAS commands use separate key spaces, so a raw write never affects a version. All
 * versions are unsigned, and version 0 means that the key is absent.
 *
 * <p>To add a command, add a record here, its encoding in {@code CommandCodec} and its execution in
 * {@code CommandExecutor}.
 */
public sealed interface Command {
    /** Returns false if this command only deletes or checks keys, which a full disk permits. */
    default boolean addsData() {
        return switch (this) {
            case RawPut _ -> true;
            case RawPutAll _ -> true;
            case CasWrite _ -> true;
            case GrantLease _ -> true;
            case AddLeaseRanges _ -> true;
            case Prepare prepare -> prepare.batch().addsData();
            case CasBatch(List<CasStep> steps) -> steps.stream().anyMatch(CasStep::addsVersion);
            case Restore restore ->
                    restore.step() instanceof RestoreStep.Load
                            || restore.step() instanceof RestoreStep.LoadExtensions;
            case Extension extension -> extension.kind() == Extension.Kind.WRITE;
            case RawDelete _ -> false;
            case RawDeleteRange _ -> false;
            case CompareAndDelete _ -> false;
            case CasDelete _ -> false;
            case CasDeleteRange _ -> false;
            case RenewLeases _ -> false;
            case RevokeLease _ -> false;
            case ExpireLeases _ -> false;
            case DeleteEndedLeases _ -> false;
            case Decide _ -> false;
            case Finish _ -> false;
            case DeleteCommitRecords _ -> false;
            case RejectEndedLease _ -> false;
        };
    }

    /**
     * Returns the individual keys that this command accesses, or the IDs of the leases that it
     * changes.
     */
    default List<Bytes> keys() {
        return switch (this) {
            case SingleKey single -> List.of(single.key());
            case Restore restore when restore.step() instanceof RestoreStep.LoadExtensions load ->
                    load.namespaces().stream().map(Namespace::prefix).toList();
            case Restore restore -> restore.entries().stream().map(RestoreStep.Entry::key).toList();
            case RawPutAll(var entries) -> entries.stream().map(RawEntry::key).toList();
            case CasBatch(var steps) -> steps.stream().map(CasStep::key).toList();
            case GrantLease grant ->
                    List.of(
                            Bytes.wrap(
                                    ByteBuffer.allocate(Long.BYTES)
                                            .putLong(grant.idPrefix())
                                            .array()));
            case RenewLeases renew -> renew.leaseIds();
            case RevokeLease revoke -> List.of(revoke.leaseId());
            case ExpireLeases expire -> expire.leaseIds();
            case AddLeaseRanges(var additions) ->
                    additions.stream().map(AddLeaseRanges.Addition::leaseId).toList();
            case DeleteEndedLeases(var leaseIds) -> leaseIds;
            case Prepare prepare -> prepare.batch().keys();
            case Extension extension -> List.of(extension.namespace().prefix());
            case RangeCommand _ -> List.of();
            case RejectEndedLease _ -> List.of();
            case Decide _ -> List.of();
            case Finish _ -> List.of();
            case DeleteCommitRecords _ -> List.of();
        };
    }

    /** Returns whether a region's range contains everything that this command accesses. */
    default boolean isWithin(KeyRange region) {
        return keys().stream().allMatch(region::contains);
    }

    /**
     * Returns the smallest range around a command that can be one part of a multi-region write. For
     * any other command, returns {@link KeyRange#ALL}.
     */
    default KeyRange partRange() {
        if (this instanceof RawPutAll(var entries) && !entries.isEmpty()) {
            List<Bytes> keys = keys();
            return new KeyRange(Collections.min(keys), Collections.max(keys).next());
        }
        return this instanceof RangeCommand ranged && !ranged.range().isEmpty()
                ? ranged.range()
                : KeyRange.ALL;
    }

    /**
     * A command that is not a client's access to CAS keys. The locks of transactions do not apply
     * to it, and an unsafe recovery renews no versions for it.
     */
    sealed interface NonCas extends Command {}

    /** A command that accesses one key. */
    sealed interface SingleKey extends Command {
        Bytes key();

        @Override
        default boolean isWithin(KeyRange region) {
            return region.contains(key());
        }
    }

    /** A command that accesses every key in a range. */
    sealed interface RangeCommand extends Command {
        KeyRange range();

        @Override
        default boolean isWithin(KeyRange region) {
            return range().isEmpty() || range().intersect(region).equals(range());
        }
    }

    /** Returns the keys that this command attaches, by lease ID, in the order of the command. */
    default Map<Bytes, List<Bytes>> attachedKeys() {
        return Map.of();
    }

    /** A write that gives one CAS key a new version. */
    sealed interface CasWrite extends SingleKey {
        ExpiryChange expiry();

        @Override
        default boolean needsStamp() {
            return expiry() instanceof ExpiryChange.After;
        }

        @Override
        default Map<Bytes, List<Bytes>> attachedKeys() {
            return expiry() instanceof ExpiryChange.Attach(Bytes leaseId)
                    ? Map.of(leaseId, List.of(key()))
                    : Map.of();
        }
    }

    /** Returns whether this command sets a deadline; see {@link RaftCommand#needsStamp}. */
    default boolean needsStamp() {
        return false;
    }

    /** Writes a raw key. The result is {@link CommandResult.Written}. */
    record RawPut(Bytes key, Bytes value) implements SingleKey, NonCas {}

    /** Deletes a raw key if it exists. The result is {@link CommandResult.Written}. */
    record RawDelete(Bytes key) implements SingleKey, NonCas {}

    /**
     * Writes raw keys atomically. If a key occurs twice, its last value wins. The result is {@link
     * CommandResult.Written}.
     */
    record RawPutAll(List<RawEntry> entries) implements NonCas {
        public RawPutAll {
            entries = List.copyOf(entries);
        }
    }

    /**
     * Deletes all raw keys in a range atomically. The result is {@link CommandResult.Written}.
     *
     * @param range must lie within the region
     */
    record RawDeleteRange(KeyRange range) implements RangeCommand, NonCas {}

    /**
     * Writes a CAS key regardless of its version. The result is {@link CommandResult.Swapped} with
     * the new version.
     */
    record CasPut(Bytes key, Bytes value, ExpiryChange expiry) implements CasWrite {}

    /**
     * Adds a number to the decimal value of a CAS key. An absent key counts as 0. The result is
     * {@link CommandResult.Incremented}, {@link CommandResult.NotAnInteger} or {@link
     * CommandResult.Overflow}.
     */
    record CasIncrement(Bytes key, long delta, ExpiryChange expiry) implements CasWrite {}

    /**
     * Writes a CAS key if it has the expected version. The result is {@link CommandResult.Swapped}
     * with the new version, or {@link CommandResult.Conflict}.
     */
    record CompareAndSwap(Bytes key, long expectedVersion, Bytes value, ExpiryChange expiry)
            implements CasWrite {}

    /**
     * Deletes a CAS key if it has the expected version. The result is {@link CommandResult.Swapped}
     * with version 0, or {@link CommandResult.Conflict}.
     */
    record CompareAndDelete(Bytes key, long expectedVersion) implements SingleKey {}

    /**
     * Deletes a CAS key regardless of its version. The result is {@link CommandResult.Swapped} with
     * version 0, or {@link CommandResult.Conflict} if the key is absent.
     */
    record CasDelete(Bytes key) implements SingleKey {}

    /**
     * Writes a CAS key's current value with another expiry. The result is {@link
     * CommandResult.Swapped} with the new version, or {@link CommandResult.Conflict} if the key is
     * absent.
     */
    record CasExpire(Bytes key, ExpiryChange expiry) implements CasWrite {}

    /**
     * Executes all steps if every key has its expected version, and none otherwise. The result is
     * {@link CommandResult.BatchSwapped} or {@link CommandResult.BatchConflict}.
     *
     * @param steps must have distinct keys
     */
    record CasBatch(List<CasStep> steps) implements Command {
        public CasBatch {
            steps = List.copyOf(steps);
        }

        @Override
        public Map<Bytes, List<Bytes>> attachedKeys() {
            Map<Bytes, List<Bytes>> keys = new LinkedHashMap<>();
            for (CasStep step : steps) {
                if (step.expiry() instanceof ExpiryChange.Attach(Bytes leaseId)) {
                    keys.computeIfAbsent(leaseId, _ -> new ArrayList<>()).add(step.key());
                }
            }
            return keys;
        }

        @Override
        public boolean needsStamp() {
            for (CasStep step : steps) {
                if (step.expiry() instanceof ExpiryChange.After) {
                    return true;
                }
            }
            return false;
        }
    }

    /**
     * Deletes all CAS keys in a range atomically; their versions are never reused. The result is
     * {@link CommandResult.Written}.
     *
     * @param range must lie within the region
     */
    record CasDeleteRange(KeyRange range) implements RangeCommand {}

    /**
     * Takes the place of a write that names a lease that has ended. It changes nothing, and its
     * result is {@link CommandResult.LeaseEnded}. It is logged so that deduplication applies: a
     * retry of an applied write returns the first result, and a delayed duplicate of a rejected
     * write is rejected too.
     */
    record RejectEndedLease(Bytes leaseId) implements NonCas {
        public RejectEndedLease {
            KeyExpiry.Attached.checkLeaseId(leaseId);
        }
    }

    /** A step of the two-phase commit. Only stores send these commands. */
    sealed interface TransactionCommand extends Command {}

    /**
     * Compares the versions of a transaction's keys in this region, locks the keys and ranges, and
     * stores the writes as intents. The result is {@link CommandResult.Prepared} or {@link
     * CommandResult.IncrementFailed}.
     *
     * @param id identifies one attempt to commit
     * @param anchor the transaction's lowest key or range start, whose region decides it
     * @param ranges the ranges that the transaction has scanned
     * @param reportsVersions whether the result lists the versions. The keys are then locked even
     *     after a conflict, so that all regions report one point in time.
     */
    record Prepare(
            UUID id, Bytes anchor, CasBatch batch, List<KeyRange> ranges, boolean reportsVersions)
            implements TransactionCommand {
        public Prepare {
            ranges = List.copyOf(ranges);
        }

        @Override
        public boolean isWithin(KeyRange region) {
            return batch.isWithin(region)
                    && ranges.stream().allMatch(range -> range.intersect(region).equals(range));
        }

        @Override
        public Map<Bytes, List<Bytes>> attachedKeys() {
            return batch.attachedKeys();
        }

        @Override
        public boolean needsStamp() {
            return batch.needsStamp();
        }
    }

    /**
     * Commits or aborts a transaction in its anchor region. It is logged under the client's request
     * ID, so at most one attempt of a request is decided.
     *
     * @param result the result of this command, and of the client's request
     * @param participants a key of each other region that has prepared
     */
    record Decide(UUID id, CommandResult result, List<Bytes> participants)
            implements TransactionCommand, NonCas {
        public Decide {
            participants = List.copyOf(participants);
        }

        public boolean commits() {
            return result instanceof CommandResult.Committed
                    || result instanceof CommandResult.BatchSwapped;
        }
    }

    /**
     * Applies or discards a transaction's intents, and releases its locks. Idempotent. The result
     * is {@link CommandResult.Written}.
     */
    record Finish(UUID id, boolean commit) implements TransactionCommand, NonCas {}

    /**
     * Deletes the commit records of transactions that all participants have finished. The result is
     * {@link CommandResult.Written}.
     */
    record DeleteCommitRecords(List<UUID> ids) implements TransactionCommand, NonCas {
        public DeleteCommitRecords {
            ids = List.copyOf(ids);
        }
    }

    /**
     * Changes leases of this region. The end of a lease can also delete keys, but does not wait for
     * their locks.
     */
    sealed interface LeaseCommand extends NonCas {
        @Override
        default boolean needsStamp() {
            return this instanceof GrantLease
                    || this instanceof RenewLeases
                    || this instanceof ExpireLeases;
        }
    }

    /**
     * Creates a lease. The result is {@link CommandResult.LeaseGranted} or {@link
     * CommandResult.TooManyLeases}. The command carries the limits, so that replicas of different
     * releases reach the same result.
     *
     * @param idPrefix the first half of the lease ID. The region's lease sequence is the second
     *     half.
     * @param ttlMillis at least 1
     * @param ownerLimit the maximum number of the owner's leases in this region
     * @param regionLimit the maximum number of leases in this region
     * @param owner the name of a user, or empty
     * @param tracksKeys whether the lease lists the ranges of its keys; false before format 19
     */
    record GrantLease(
            long idPrefix,
            long ttlMillis,
            int ownerLimit,
            int regionLimit,
            String owner,
            boolean tracksKeys)
            implements LeaseCommand {
        public GrantLease {
            if (ttlMillis < 1) {
                throw new IllegalArgumentException(
                        "lease TTL is " + ttlMillis + " ms; it must be at least 1 ms");
            }
        }
    }

    /**
     * Restarts the TTL of each live lease. The result is {@link CommandResult.LeasesRenewed}, or
     * {@link CommandResult.LeaseDenied} if any of them has another owner.
     *
     * @param requester the name of a user, or null for an administrator
     */
    record RenewLeases(List<Bytes> leaseIds, @Nullable String requester) implements LeaseCommand {
        public RenewLeases {
            leaseIds = List.copyOf(leaseIds);
            leaseIds.forEach(KeyExpiry.Attached::checkLeaseId);
            checkRequester(requester);
        }
    }

    /**
     * Ends a lease. The result is {@link CommandResult.Written}, {@link CommandResult.LeaseEnded}
     * or {@link CommandResult.LeaseDenied}.
     *
     * @param requester the name of a user, or null for an administrator
     * @param tracksKeys whether an untracked lease also stays stored until its keys are deleted;
     *     false before format 19
     */
    record RevokeLease(Bytes leaseId, @Nullable String requester, boolean tracksKeys)
            implements LeaseCommand {
        public RevokeLease {
            KeyExpiry.Attached.checkLeaseId(leaseId);
            checkRequester(requester);
        }
    }

    /**
     * Ends each of the leases whose deadline has passed. A lease that has since been renewed
     * remains. The result is {@link CommandResult.Written}.
     *
     * @param lastOutage a lease that has not been renewed since may get a grace period instead
     * @param tracksKeys see {@link RevokeLease}
     */
    record ExpireLeases(List<Bytes> leaseIds, Outage lastOutage, boolean tracksKeys)
            implements LeaseCommand {
        public ExpireLeases {
            leaseIds = List.copyOf(leaseIds);
            leaseIds.forEach(KeyExpiry.Attached::checkLeaseId);
        }
    }

    /**
     * Makes leases list the ranges of keys that another region is about to attach. The result is
     * {@link CommandResult.Written}, or {@link CommandResult.LeaseEnded} for the first lease that
     * has ended.
     */
    record AddLeaseRanges(List<Addition> additions) implements LeaseCommand {
        /** The new ranges of one lease. */
        public record Addition(Bytes leaseId, List<KeyRange> ranges) {
            public Addition {
                KeyExpiry.Attached.checkLeaseId(leaseId);
                ranges = List.copyOf(ranges);
            }
        }

        public AddLeaseRanges {
            additions = List.copyOf(additions);
        }
    }

    /**
     * Deletes what is stored of ended leases whose keys are gone. The result is {@link
     * CommandResult.Written}.
     */
    record DeleteEndedLeases(List<Bytes> leaseIds) implements LeaseCommand {
        public DeleteEndedLeases {
            leaseIds = List.copyOf(leaseIds);
            leaseIds.forEach(KeyExpiry.Attached::checkLeaseId);
        }
    }

    /**
     * A step of a restore. The result is {@link CommandResult.Written}, also if the region's state
     * makes it ignore the step.
     *
     * @param attempt unsigned; a higher attempt supersedes a lower one
     */
    record Restore(long attempt, RestoreStep step) implements NonCas {
        private List<RestoreStep.Entry> entries() {
            return step instanceof RestoreStep.Load(var entries) ? entries : List.of();
        }

        @Override
        public boolean needsStamp() {
            // The expiry scheduler ignores a region without a time, and extensions have deadlines.
            return step instanceof RestoreStep.LoadExtensions
                    || entries().stream().anyMatch(entry -> entry.ttlMillis() != 0);
        }
    }

    /**
     * A command that a {@link io.flaredb.kv.extension.StateMachineExtension} executes. The result
     * is {@link CommandResult.Opaque}.
     *
     * @param needsStamp whether it reads the region time
     */
    record Extension(Namespace namespace, Kind kind, boolean needsStamp, Bytes payload)
            implements NonCas {
        /** Determines how a leader admits the command. The ordinals are logged. */
        public enum Kind {
            /** May add data. */
            WRITE,
            /** Adds little or no data, so a full disk permits it. */
            DELETE,
            /** Renews leases, and overtakes queued writes. */
            RENEWAL
        }
    }

    /** The log encodes an administrator as an empty name. */
    private static void checkRequester(@Nullable String requester) {
        if (requester != null && requester.isEmpty()) {
            throw new IllegalArgumentException("the requester's name is empty");
        }
    }
}

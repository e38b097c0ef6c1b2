package io.flaredb.kv.command;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.cas.KeyExpiry;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The result of a {@link Command}. It is final only after the batch that applied the command has
 * been committed. All versions are unsigned, and version 0 means that the key is absent.
 */
public sealed interface CommandResult {
    /**
     * An unconditional write that returns no version was executed.
     *
     * @param parts in a deduplication record, the {@link Command#partRange}s that were written with
     *     the request ID; disjoint and in key order
     * @param fenced whether the write has been resolved, so that no further part may be written
     */
    record Written(List<KeyRange> parts, boolean fenced) implements CommandResult {
        private static final List<KeyRange> WHOLE = List.of(KeyRange.ALL);

        public Written {
            parts = List.copyOf(parts);
        }

        public Written() {
            this(WHOLE, false);
        }

        public Written(KeyRange part) {
            this(List.of(part), false);
        }

        /** Returns whether the write can have no further part. */
        public boolean isWhole() {
            return parts.equals(WHOLE);
        }

        public boolean covers(Bytes key) {
            return parts.stream().anyMatch(part -> part.contains(key));
        }
    }

    /**
     * A CAS key was written or deleted.
     *
     * @param version the key's new version
     */
    record Swapped(long version) implements SwapResult {}

    /**
     * The key did not have the expected version. Nothing changed.
     *
     * @param currentValue null if the key is absent or the value was omitted
     */
    record Conflict(long currentVersion, @Nullable Bytes currentValue) implements SwapResult {
        /** Returns this conflict with its value omitted. */
        public Conflict withoutValue() {
            return new Conflict(currentVersion, null);
        }

        /** Returns whether the key exists but its value was omitted. */
        public boolean lacksValue() {
            return currentVersion != 0 && currentValue == null;
        }
    }

    /** An increment gave the key this version and this signed value. */
    record Incremented(long version, long value) implements IncrementResult {}

    /** An increment found a value that is not a signed 64-bit decimal integer. Nothing changed. */
    record NotAnInteger() implements IncrementResult {}

    /** The sum of an increment does not fit in a signed 64-bit integer. Nothing changed. */
    record Overflow(long currentValue) implements IncrementResult {}

    /**
     * Every key had its expected version, and all steps were executed.
     *
     * @param versions the new version of each step's key
     */
    record BatchSwapped(List<Long> versions) implements BatchResult {
        public BatchSwapped {
            versions = List.copyOf(versions);
        }
    }

    /**
     * At least one key did not have its expected version. Nothing changed.
     *
     * @param versions the current version of each step's key
     */
    record BatchConflict(List<Long> versions) implements BatchResult {
        public BatchConflict {
            versions = List.copyOf(versions);
        }
    }

    /** The command names a lease that has ended or never existed. Nothing changed. */
    record LeaseEnded(Bytes leaseId) implements CommandResult {
        public LeaseEnded {
            KeyExpiry.Attached.checkLeaseId(leaseId);
        }
    }

    /** A result of a conditional or unconditional write of one CAS key. */
    sealed interface SwapResult extends CommandResult {}

    /** A result of a {@link Command.CasIncrement}. */
    sealed interface IncrementResult extends CommandResult {}

    /** A result of a {@link Command.CasBatch}. */
    sealed interface BatchResult extends CommandResult {}

    /** A result that only a {@link Command.LeaseCommand} can have. */
    sealed interface LeaseResult extends CommandResult {}

    /** A lease was created. */
    record LeaseGranted(Bytes leaseId) implements LeaseResult {}

    /**
     * A grant would exceed a limit. Nothing changed.
     *
     * @param ofOwner whether the limit is that of the owner instead of that of the region
     */
    record TooManyLeases(boolean ofOwner, int limit) implements LeaseResult {}

    /**
     * The live leases were renewed.
     *
     * @param ttlsMillis the TTL of each lease, or 0 if it was not renewed and never will be
     */
    record LeasesRenewed(List<Long> ttlsMillis) implements LeaseResult {
        public LeasesRenewed {
            ttlsMillis = List.copyOf(ttlsMillis);
        }
    }

    /** The lease belongs to another user. Nothing changed. */
    record LeaseDenied(Bytes leaseId) implements LeaseResult {}

    /** A result that only a {@link Command.TransactionCommand} can have. */
    sealed interface TransactionResult extends CommandResult {}

    /**
     * A region's vote. The lists are empty unless the command {@linkplain
     * Command.Prepare#reportsVersions reports versions}.
     *
     * @param matched whether every key had its expected version
     * @param next the version of each step's key after a commit; {@code current} after a conflict
     */
    record Prepared(boolean matched, List<Long> current, List<Long> next)
            implements TransactionResult {
        public Prepared {
            current = List.copyOf(current);
            next = List.copyOf(next);
        }
    }

    /** The transaction has committed at this timestamp of the oracle. */
    record Committed(long timestamp) implements TransactionResult {}

    /** A key or range has changed since the transaction read it. Nothing changed. */
    record Aborted() implements TransactionResult {}

    /**
     * A transaction increments a value that is not an integer or would overflow. Nothing changed.
     */
    record IncrementFailed(Bytes key) implements TransactionResult {}

    /**
     * The result of a {@link Command.Extension}.
     *
     * @param retained is stored for deduplication, so it must be small
     * @param details is empty in the result of a duplicate
     */
    record Opaque(Bytes retained, Bytes details) implements CommandResult {}
}

package io.flaredb.kv.command;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.cas.KeyExpiry;
import java.util.List;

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
            case RawPut _, RawPutAll _, CasPut _, CasIncrement _, CompareAndSwap _ -> true;
            case RejectEndedLease _,
                    RawDelete _,
                    RawDeleteRange _,
                    CompareAndDelete _,
                    CasDeleteRange _ ->
                    false;
            case CasBatch(List<CasStep> steps) ->
                    steps.stream().anyMatch(CasStep.Write.class::isInstance);
        };
    }

    /** A write of one CAS key's value. */
    sealed interface CasWrite extends Command {
        Bytes key();

        ExpiryChange expiry();

        @Override
        default boolean needsStamp() {
            return expiry() instanceof ExpiryChange.After;
        }
    }

    /** Returns whether this command sets a deadline; see {@link RaftCommand#needsStamp}. */
    default boolean needsStamp() {
        return false;
    }

    /** Writes a raw key. The result is {@link CommandResult.Written}. */
    record RawPut(Bytes key, Bytes value) implements Command {}

    /** Deletes a raw key if it exists. The result is {@link CommandResult.Written}. */
    record RawDelete(Bytes key) implements Command {}

    /**
     * Writes raw keys atomically. If a key occurs twice, its last value wins. The result is {@link
     * CommandResult.Written}.
     */
    record RawPutAll(List<RawEntry> entries) implements Command {
        public RawPutAll {
            entries = List.copyOf(entries);
        }
    }

    /**
     * Deletes all raw keys in a range atomically. The result is {@link CommandResult.Written}.
     *
     * @param range must lie within the region
     */
    record RawDeleteRange(KeyRange range) implements Command {}

    /**
     * Writes a CAS key regardless of its version. The result is {@link CommandResult.Swapped} with
     * the new version.
     */
    record CasPut(Bytes key, Bytes value, ExpiryChange expiry) implements CasWrite {
        /** Creates a write that keeps the key's expiry. */
        public CasPut(Bytes key, Bytes value) {
            this(key, value, ExpiryChange.KEEP);
        }
    }

    /**
     * Adds a number to the decimal value of a CAS key. An absent key counts as 0. The result is
     * {@link CommandResult.Incremented}, {@link CommandResult.NotAnInteger} or {@link
     * CommandResult.Overflow}.
     */
    record CasIncrement(Bytes key, long delta, ExpiryChange expiry) implements CasWrite {
        /** Creates a write that keeps the key's expiry. */
        public CasIncrement(Bytes key, long delta) {
            this(key, delta, ExpiryChange.KEEP);
        }
    }

    /**
     * Writes a CAS key if it has the expected version. The result is {@link CommandResult.Swapped}
     * with the new version, or {@link CommandResult.Conflict}.
     */
    record CompareAndSwap(Bytes key, long expectedVersion, Bytes value, ExpiryChange expiry)
            implements CasWrite {
        /** Creates a write that keeps the key's expiry. */
        public CompareAndSwap(Bytes key, long expectedVersion, Bytes value) {
            this(key, expectedVersion, value, ExpiryChange.KEEP);
        }
    }

    /**
     * Deletes a CAS key if it has the expected version. The result is {@link CommandResult.Swapped}
     * with version 0, or {@link CommandResult.Conflict}.
     */
    record CompareAndDelete(Bytes key, long expectedVersion) implements Command {}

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
        public boolean needsStamp() {
            for (CasStep step : steps) {
                if (step instanceof CasStep.Write write
                        && write.expiry() instanceof ExpiryChange.After) {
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
    record CasDeleteRange(KeyRange range) implements Command {}

    /**
     * Takes the place of a write that names a lease that has ended. It changes nothing, and its
     * result is {@link CommandResult.LeaseEnded}. It is logged so that deduplication applies: a
     * retry of an applied write returns the first result, and a delayed duplicate of a rejected
     * write is rejected too.
     */
    record RejectEndedLease(Bytes leaseId) implements Command {
        public RejectEndedLease {
            KeyExpiry.Attached.checkLeaseId(leaseId);
        }
    }
}

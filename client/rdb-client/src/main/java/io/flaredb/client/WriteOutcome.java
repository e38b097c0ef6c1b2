package io.flaredb.client;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.lease.LeaseId;
import java.util.List;
import java.util.Optional;

/**
 * The final outcome of a write that failed with {@link OutcomeUnknownException}, as returned by
 * {@link OutcomeUnknownException#resolve}.
 */
public sealed interface WriteOutcome {
    /**
     * The raw put, raw delete, batch put, range delete or lease revocation was applied completely.
     */
    record Written() implements WriteOutcome {}

    /**
     * The region executed the CAS put, delete or change of an expiry. An unconditional put always
     * has a {@link CasResult.Swapped} result. The other writes without a version have a conflict if
     * the key did not exist.
     *
     * @param result the result of the write. Regions retain only the version of a conflict, so its
     *     value is empty even if the key existed.
     */
    record Swap(CasResult result) implements WriteOutcome {
        public Swap {
            if (result instanceof CasResult.Conflict conflict) { // an embedded store has the value
                result = new CasResult.Conflict(conflict.currentVersion(), Optional.empty());
            }
        }
    }

    /**
     * The region executed the CAS batch.
     *
     * @param result the result of the batch
     */
    record Batch(CasBatchResult result) implements WriteOutcome {}

    /**
     * The increment was applied. An increment that failed because of the key's value resolves to
     * {@link NotApplied}.
     *
     * @param result the key's version and value after the increment
     */
    record Increment(IncrementResult result) implements WriteOutcome {}

    /**
     * The last run of a transaction's body has committed. A run that had a conflict resolves to
     * {@link NotApplied}.
     *
     * @param timestamp the commit timestamp
     */
    record Commit(long timestamp) implements WriteOutcome {}

    /** The lease was granted. The client does not renew it automatically. */
    record LeaseGranted(LeaseId id) implements WriteOutcome {}

    /**
     * A batch put was applied in some of its regions and will never be applied in the others.
     *
     * @param written the keys that were written
     * @param notWritten the keys that were not written and never will be
     */
    record PartiallyWritten(List<Bytes> written, List<Bytes> notWritten) implements WriteOutcome {
        public PartiallyWritten {
            written = List.copyOf(written);
            notWritten = List.copyOf(notWritten);
        }
    }

    /**
     * A range delete was applied in some of its regions and will never be applied in the others.
     * Both lists are in key order and have one range per region.
     *
     * @param deleted the parts of the range that were deleted
     * @param notDeleted the parts of the range that were not deleted and never will be
     */
    record PartiallyDeleted(List<KeyRange> deleted, List<KeyRange> notDeleted)
            implements WriteOutcome {
        public PartiallyDeleted {
            deleted = List.copyOf(deleted);
            notDeleted = List.copyOf(notDeleted);
        }
    }

    /** The write was not applied and never will be. It is safe to issue it again. */
    record NotApplied() implements WriteOutcome {}
}

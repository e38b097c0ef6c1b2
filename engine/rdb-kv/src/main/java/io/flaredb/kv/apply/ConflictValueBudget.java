package io.flaredb.kv.apply;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.session.DedupResult;

/**
 * Limits the total size of the values that CAS conflicts read and return in one call of {@link
 * KvStateMachine#apply}.
 *
 * <p>All results stay in memory until the last entry is applied, and a request of a few bytes can
 * conflict with a 4 MiB value. Once the budget is used up, a conflict reports only the version. A
 * client that needs the value can safely send the write again, because a conflict has no effect.
 * The budget affects neither the outcome of a write nor its deduplication record. It also covers
 * the details of an extension's results.
 *
 * <p>A value shared by several conflicts is counted for each, because each response copies it.
 * Confined to the apply thread.
 */
final class ConflictValueBudget {
    /**
     * Twice the usual size limit of the entries applied together, so swaps between values of equal
     * size stay within it. It also fits several of the largest values, so a retry eventually gets
     * one.
     */
    static final long MAX_BYTES = 16L << 20;

    private long usedBytes;

    /** Returns the outcome, without the details of an extension if they exceed the budget. */
    DedupResult limit(DedupResult outcome) {
        return outcome
                                instanceof
                                DedupResult.Applied(CommandResult.Opaque(var retained, var details))
                        && !tryReserve(details.size())
                ? new DedupResult.Applied(new CommandResult.Opaque(retained, Bytes.EMPTY))
                : outcome;
    }

    /** Returns whether a conflict may return a value of this size, and counts it if so. */
    boolean tryReserve(int sizeBytes) {
        if (usedBytes + sizeBytes > MAX_BYTES) {
            return false;
        }
        usedBytes += sizeBytes;
        return true;
    }
}

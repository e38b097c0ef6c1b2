package io.flaredb.server.expiry;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionPeer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.ObjLongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Gives the {@link ExpiryScheduler} access to one kind of replicated entry that has a deadline,
 * such as keys or leases. Deadlines are in region time. Implementations must be thread-safe.
 */
public interface DeadlineSource {
    /** The deadline of an entry that has none or was deleted. */
    long NEVER = Long.MAX_VALUE;

    /** Receives the committed changes to a region's deadlines, in log order. It never blocks. */
    interface ChangeListener {
        /** Reports an entry's new deadline, or {@link #NEVER}. */
        void update(Bytes key, long deadlineMillis);

        /** Reports that all entries in a range were deleted. */
        void removeRange(KeyRange range);

        /** Reports that any deadline may have changed. */
        void invalidate();
    }

    /** Returns the value of the metrics' label {@code kind}. */
    String kind();

    /**
     * Reports every change that is committed after this call, once it is visible to {@link #scan}.
     *
     * @return ends the subscription
     */
    Runnable subscribe(RegionPeer region, ChangeListener listener);

    /**
     * Passes one page of the stored keys and deadlines in a range to {@code each}. May block.
     *
     * @return the first key of the next page, or null if this page was the last
     */
    @Nullable Bytes scan(KeyRange range, int limit, ObjLongConsumer<Bytes> each);

    /** Returns the command that deletes those of the entries whose deadlines have passed. */
    RaftCommand expire(RegionPeer region, List<Bytes> keys);

    /** Returns whether the expiry of an entry must wait for a transaction or an update. */
    default boolean isReserved(LeaderTenure tenure, Bytes key) {
        return false;
    }

    /** Proposes the command that {@link #expire} has returned, once its keys are not reserved. */
    default CompletableFuture<ApplyResult> proposeReserved(
            LeaderTenure tenure, List<Bytes> keys, RaftCommand command) {
        return tenure.propose(command);
    }

    /**
     * Returns whether clients renew the entries. Their expiry is then proposed only after the
     * region has committed a time past the deadline. A leader that has just lost its quorum would
     * otherwise log an expiry that commits after the outage.
     */
    default boolean isRenewable() {
        return false;
    }

    /** Returns the maximum number of keys that {@link #expire} accepts. */
    default int maxKeys() {
        return RaftCommand.Expire.MAX_KEYS;
    }
}

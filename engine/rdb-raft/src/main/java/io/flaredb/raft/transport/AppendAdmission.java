package io.flaredb.raft.transport;

import io.flaredb.shaded.jraft.entity.EnumOutter.EntryType;
import io.flaredb.shaded.jraft.entity.RaftOutter.EntryMeta;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;
import java.nio.ByteBuffer;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;
import java.util.function.Predicate;

/**
 * Decides whether a follower has the disk space for an AppendEntries request. A follower that
 * rejects entries keeps voting and serving stale reads, and catches up when it has space again.
 *
 * <p>Thread-safe.
 */
public final class AppendAdmission {
    /**
     * Probes are rejected for this long after a rejection, so that the leader resends less often.
     */
    static final long BACKOFF_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** For this long after a rejection, entries that are still uncommitted may use the reserve. */
    static final long QUORUM_WINDOW_NANOS = TimeUnit.SECONDS.toNanos(5);

    private final BooleanSupplier hasSpace;
    private final LongPredicate tryUseReserve;
    private final LongPredicate tryUseReserveForData;
    private final Predicate<ByteBuffer> addsData;
    private final LongSupplier nanoClock;
    private volatile long rejectedNanos;

    /**
     * Creates the admission of one replica.
     *
     * @param hasSpace whether the disk has space for any entries
     * @param tryUseReserve whether the disk reserve has space for the given number of bytes
     * @param tryUseReserveForData the same for entries that add data
     * @param addsData see {@link io.flaredb.raft.StateMachine#addsData}
     */
    public AppendAdmission(
            BooleanSupplier hasSpace,
            LongPredicate tryUseReserve,
            LongPredicate tryUseReserveForData,
            Predicate<ByteBuffer> addsData,
            LongSupplier nanoClock) {
        this.hasSpace = hasSpace;
        this.tryUseReserve = tryUseReserve;
        this.tryUseReserveForData = tryUseReserveForData;
        this.addsData = addsData;
        this.nanoClock = nanoClock;
        this.rejectedNanos = nanoClock.getAsLong() - QUORUM_WINDOW_NANOS;
    }

    /** Returns whether the replica may process a request that has entries or is a probe. */
    boolean admits(AppendEntriesRequest request) {
        if (hasSpace.getAsBoolean()) {
            return true;
        }
        long now = nanoClock.getAsLong();
        long sinceRejection = now - rejectedNanos;
        if (sinceRejection < BACKOFF_NANOS) {
            return false;
        }
        int bytes = request.getData().size();
        if (bytes == 0) {
            return true; // a probe, or the configuration entry that a new leader must commit
        }
        // Entries that did not commit during the backoff need this replica for their quorum.
        // Rejecting them again would block the deletes that follow them in the log.
        boolean blocksQuorum =
                sinceRejection < QUORUM_WINDOW_NANOS
                        && request.getCommittedIndex()
                                < request.getPrevLogIndex() + request.getEntriesCount();
        boolean fits =
                addsData(request)
                        ? blocksQuorum && tryUseReserveForData.test(bytes)
                        : tryUseReserve.test(bytes);
        if (fits) {
            return true;
        }
        rejectedNanos = now;
        return false;
    }

    private boolean addsData(AppendEntriesRequest request) {
        ByteBuffer data = request.getData().asReadOnlyByteBuffer();
        for (EntryMeta entry : request.getEntriesList()) {
            long length = entry.getDataLen();
            if (length < 0 || length > data.remaining()) {
                return true; // malformed
            }
            ByteBuffer bytes = data.slice(data.position(), (int) length);
            data.position(data.position() + (int) length);
            if (entry.getType() == EntryType.ENTRY_TYPE_DATA && addsData.test(bytes)) {
                return true;
            }
        }
        return false;
    }
}

package io.flaredb.server.traffic;

import com.google.common.base.Throwables;
import com.google.common.collect.Maps;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.proto.kv.CasBatchResponse;
import io.flaredb.proto.kv.CommitResponse;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.runtime.RejectionReason;
import io.grpc.Status;
import java.util.EnumSet;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.LongAdder;
import java.util.stream.Collectors;

/**
 * Counts the failed, the rejected and the conflicting requests of clients since the start of a
 * store. The ports report the outcomes that clients see, without their mistakes and redirects. A
 * rejection counts where its limit acts, even if the node that has forwarded the request retries
 * it. Thread-safe.
 */
public final class RequestErrors {
    private final LongAdder failed = new LongAdder();
    private final Map<RejectionReason, LongAdder> rejected =
            Maps.toMap(EnumSet.allOf(RejectionReason.class), reason -> new LongAdder());
    private final LongAdder conflicts = new LongAdder();

    public void reject(RejectionReason reason) {
        Objects.requireNonNull(rejected.get(reason)).increment();
    }

    /** Records a region error of this store, if it is a rejection. */
    public void reject(RegionError error) {
        if (error.hasServerIsBusy()) {
            reject(RejectionReason.ofLabel(error.getServerIsBusy().getReason()));
        } else if (error.hasStoreNotWritable()) {
            reject(RejectionReason.NOT_WRITABLE);
        }
    }

    /**
     * Records the status with which a request has ended. A rejection is counted here if it has no
     * cause or a {@link BlockedException}. Any other cause comes from a limit that has counted it.
     */
    public void record(Status status) {
        Throwable cause = status.getCause();
        if (cause != null && Throwables.getRootCause(cause) instanceof BlockedException blocked) {
            reject(blocked.reason());
            return;
        }
        switch (status.getCode()) {
            case RESOURCE_EXHAUSTED -> {
                if (cause == null) {
                    reject(RejectionReason.LIMIT_EXCEEDED);
                }
            }
            case UNAVAILABLE, DEADLINE_EXCEEDED, UNKNOWN, INTERNAL, DATA_LOSS -> failed.increment();
            default -> {}
        }
    }

    /** Records a response that reports a conflict, or a region without a leader. */
    public <R> void record(KvMethod<?, R> method, R response) {
        boolean isConflict =
                switch (response) {
                    // A deletion or a change of the expiry reports a missing key as a conflict.
                    case CompareAndSwapResponse swap ->
                            swap.hasConflict()
                                    && (method == KvMethod.COMPARE_AND_SWAP
                                            || swap.getConflict().getCurrentVersion() != 0);
                    case CasBatchResponse batch -> batch.hasConflict();
                    case CommitResponse commit -> commit.hasConflict();
                    case null, default -> false;
                };
        if (isConflict) {
            conflicts.increment();
        }
        RegionError error = method.regionError(response);
        if (error != null && error.hasNotLeader() && !error.getNotLeader().hasLeader()) {
            failed.increment();
        }
    }

    public long failed() {
        return failed.sum();
    }

    public long conflicts() {
        return conflicts.sum();
    }

    public long rejected(RejectionReason reason) {
        return Objects.requireNonNull(rejected.get(reason)).sum();
    }

    /** Returns the counts of the reasons that have occurred, by their labels. */
    public Map<String, Long> rejected() {
        return rejected.keySet().stream()
                .filter(reason -> rejected(reason) > 0)
                .collect(Collectors.toUnmodifiableMap(RejectionReason::label, this::rejected));
    }
}

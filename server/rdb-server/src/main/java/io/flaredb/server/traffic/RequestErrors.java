package io.flaredb.server.traffic;

import io.flaredb.proto.kv.CasBatchResponse;
import io.flaredb.proto.kv.CommitResponse;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionError;
import io.grpc.Status;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/**
 * Counts the failed, the rejected and the conflicting requests of clients since the start of a
 * store. The ports report to it, because most rejected requests never reach the request handler.
 * The mistakes of a client and redirects do not count. Thread-safe.
 */
public final class RequestErrors {
    private final LongAdder failed = new LongAdder();
    private final LongAdder rejected = new LongAdder();
    private final LongAdder conflicts = new LongAdder();

    /** Records the status with which a request has ended. */
    public void record(Status.Code code) {
        switch (code) {
            case RESOURCE_EXHAUSTED -> rejected.increment();
            case UNAVAILABLE, DEADLINE_EXCEEDED, UNKNOWN, INTERNAL, DATA_LOSS -> failed.increment();
            default -> {}
        }
    }

    /** Records the conflict or the region error of a response, if it has one. */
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
        record(method.regionError(response));
    }

    void record(@Nullable RegionError error) {
        if (error == null) {
            return;
        }
        if (error.hasServerIsBusy() || error.hasStoreNotWritable()) {
            rejected.increment();
        } else if (error.hasNotLeader() && !error.getNotLeader().hasLeader()) {
            failed.increment();
        }
    }

    public long failed() {
        return failed.sum();
    }

    public long conflicts() {
        return conflicts.sum();
    }

    public long rejected() {
        return rejected.sum();
    }
}

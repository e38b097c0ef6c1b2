package io.flaredb.server.change;

import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Peer;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.control.ChangeFailedException;
import io.flaredb.server.control.Procedure;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.meta.MergePhase;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** A procedure that runs on a region's leader. */
abstract class RegionChange<R> extends Procedure<R> {

    /** The limit on one log entry or compaction. */
    static final Duration LOG_TIMEOUT = Duration.ofSeconds(30);

    /** A leader knows which voters are alive after one election timeout, which is at most 60 s. */
    private static final Duration LIVENESS_TIMEOUT = Duration.ofSeconds(90);

    final ChangeContext context;
    final RegionPeer region;

    RegionChange(ChangeContext context, RegionPeer region) {
        super(context.loop, region.id());
        this.context = context;
        this.region = region;
    }

    /**
     * Fails with a region error if a Raft operation never started, and otherwise with a failed
     * change.
     */
    final <T extends @Nullable Object> CompletableFuture<T> inRaft(CompletableFuture<T> operation) {
        return operation.exceptionally(failure -> {
            Throwable cause = Futures.unwrap(failure);
            throw RegionErrors.of(region, cause) instanceof RegionException rejected
                    ? rejected
                    : new ChangeFailedException(
                            "region "
                                    + region.id()
                                    + ": "
                                    + Objects.toString(cause.getMessage(), cause.toString()),
                            cause);
        });
    }

    final <T extends @Nullable Object> CompletableFuture<T> inRaft(
            Duration timeout, CompletableFuture<T> operation) {
        return inRaft(loop.within(timeout, operation));
    }

    final CompletableFuture<List<Peer>> aliveVoters() {
        return inRaft(LIVENESS_TIMEOUT, region.group().aliveVoters())
                .thenApply(alive -> alive.stream().map(RegionDescriptors::protoPeer).toList());
    }

    /**
     * Both regions of a merge must stay on the same stores. Only a leader has applied all steps.
     */
    static void checkNotMerging(RegionPeer region) {
        region.checkIsLeader();
        if (region.mergePhase() != MergePhase.NONE) {
            throw RegionErrors.serverIsBusy(
                    RejectionReason.CONFLICTING_CHANGE,
                    "region " + region.id() + " is being merged");
        }
    }
}

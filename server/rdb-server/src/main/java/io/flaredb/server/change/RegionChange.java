package io.flaredb.server.change;

import static io.flaredb.server.control.Coroutine.await;

import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Peer;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.control.ChangeFailedException;
import io.flaredb.server.control.ControlLoop;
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
abstract class RegionChange<R> {

    /** The limit on one log entry or compaction. */
    static final Duration LOG_TIMEOUT = Duration.ofSeconds(30);

    /** A leader knows which voters are alive after one election timeout, which is at most 60 s. */
    private static final Duration LIVENESS_TIMEOUT = Duration.ofSeconds(90);

    final ChangeContext context;
    final ControlLoop loop;
    final RegionPeer region;

    RegionChange(ChangeContext context, RegionPeer region) {
        this.context = context;
        this.loop = context.loop;
        this.region = region;
    }

    /** Starts the procedure. The result completes on the loop. Loop only. */
    public final CompletableFuture<R> start() {
        return loop.start(getClass().getSimpleName(), region.id(), this::run);
    }

    abstract R run();

    /**
     * Waits for a Raft operation. Throws a region error if it never started, and otherwise a failed
     * change.
     */
    final <T extends @Nullable Object> T awaitRaft(String state, CompletableFuture<T> operation) {
        try {
            return await(state, operation);
        } catch (RuntimeException failure) {
            Throwable cause = Futures.unwrap(failure);
            throw RegionErrors.of(region, cause) instanceof RegionException rejected
                    ? rejected
                    : new ChangeFailedException(
                            "region "
                                    + region.id()
                                    + ": "
                                    + Objects.toString(cause.getMessage(), cause.toString()),
                            cause);
        }
    }

    final List<Peer> awaitAliveVoters(String state) {
        var alive = loop.within(LIVENESS_TIMEOUT, region.group().aliveVoters());
        return awaitRaft(state, alive).stream().map(RegionDescriptors::protoPeer).toList();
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

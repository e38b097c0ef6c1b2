package io.flaredb.pd.execution;

import io.flaredb.proto.meta.Peer;
import org.jspecify.annotations.Nullable;

/** The next action for a step in flight. */
sealed interface StepAction {
    /** The region shows the step's result. */
    record Finish() implements StepAction {}

    /** The step ends without its result. The schedulers then plan for the region again. */
    record Abandon(String reason) implements StepAction {}

    /** The step stays in flight, and the region's leader gets no instruction. */
    record Wait() implements StepAction {}

    /**
     * The region's leader adds a peer, removes a peer, or does both in that order.
     *
     * @param addOn the store that receives a new peer, or 0
     */
    record ChangePeers(long addOn, @Nullable Peer remove) implements StepAction {}

    /** The region's leader transfers its leadership. */
    record Transfer(Peer to) implements StepAction {}

    /** The region's leader merges the right neighbor into the region. */
    record Absorb(long sourceRegionId) implements StepAction {}
}

package io.flaredb.server.write;

/** One step of a write on the region's leader. It never blocks. */
@FunctionalInterface
public interface WriteStage {
    /** Lets every write pass. */
    WriteStage NONE = _ -> Verdict.PASS;

    enum Verdict {
        /** The next stage follows at once, on the same thread. */
        PASS,
        /** The write releases its resources, and returns to the first stage. */
        RESTART,
        /**
         * The stage calls {@link PendingWrite#resume}, which continues with the next stage, or
         * {@link PendingWrite#reject} when the wait ends. That may already have happened on another
         * thread.
         */
        PARKED
    }

    /** Lets a write pass, parks it, or rejects it with an exception. */
    Verdict enter(PendingWrite write);
}

package io.flaredb.kv.apply;

import io.flaredb.kv.session.DedupResult;
import io.flaredb.runtime.RejectionReason;
import java.util.List;

/** The result of applying one Raft log entry, or one command of a batch entry. */
public sealed interface ApplyResult {
    /** The outcome of a write or of a write resolution. */
    record Completed(DedupResult outcome) implements ApplyResult {}

    /** The results of the commands in a batch entry, in order. */
    record Batch(List<ApplyResult> parts) implements ApplyResult {}

    /** An administrative entry was applied. It has no result. */
    record Done() implements ApplyResult {}

    /** The write is invalid and had no effect. Every replica rejects it for the same reason. */
    record Rejected(String reason) implements ApplyResult {}

    /**
     * The entry was proposed for another range of the region. It had no effect and left no
     * deduplication record, so its commands can be retried with a new route.
     */
    record WrongRange() implements ApplyResult {}

    /**
     * The command was deferred, usually by a lock. It had no effect and left no deduplication
     * record.
     */
    record Blocked(RejectionReason reason) implements ApplyResult {}
}

package io.flaredb.kv.transaction;

import io.flaredb.runtime.RejectionReason;

/**
 * Signals that a command must wait, usually because a transaction has locked its key. The command
 * has no effect and no deduplication record, so it can be retried.
 */
public final class BlockedException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final RejectionReason reason;

    public BlockedException(RejectionReason reason) {
        super(reason.message(), null, false, false);
        this.reason = reason;
    }

    public RejectionReason reason() {
        return reason;
    }
}

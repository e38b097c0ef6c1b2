package io.flaredb.kv.transaction;

/**
 * Signals that the state of a transaction prevents a command, usually because of a lock. The
 * command has no effect and no deduplication record, so it can be retried.
 */
public final class BlockedException extends RuntimeException {
    private static final long serialVersionUID = 1;

    public BlockedException() {
        super("a transaction has locked the key", null, false, false);
    }
}

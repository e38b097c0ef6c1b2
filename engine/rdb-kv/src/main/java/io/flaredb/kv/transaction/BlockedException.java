package io.flaredb.kv.transaction;

/**
 * Signals that a command must wait, usually because a transaction has locked its key. The command
 * has no effect and no deduplication record, so it can be retried.
 */
public final class BlockedException extends RuntimeException {
    private static final long serialVersionUID = 1;

    public BlockedException() {
        super(
                "a transaction has locked the key, or the region is busy with other large requests",
                null,
                false,
                false);
    }
}

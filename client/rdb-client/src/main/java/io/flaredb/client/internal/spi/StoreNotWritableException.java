package io.flaredb.client.internal.spi;

/** The cause of a rejection by a store that cannot write, usually because its disk is full. */
public final class StoreNotWritableException extends RuntimeException {
    private static final long serialVersionUID = 1;

    public StoreNotWritableException(String reason) {
        super(reason, null, false, false);
    }
}

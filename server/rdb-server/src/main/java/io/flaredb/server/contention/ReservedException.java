package io.flaredb.server.contention;

/**
 * Signals that a prepare has met a reservation. It must not wait, because the reservation's owner
 * may need the keys that it has locked in other regions.
 */
public final class ReservedException extends RuntimeException {
    private static final long serialVersionUID = 1;

    public ReservedException() {
        super("a transaction with priority has reserved the key", null, false, false);
    }
}

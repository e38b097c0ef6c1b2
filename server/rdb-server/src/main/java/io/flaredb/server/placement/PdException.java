package io.flaredb.server.placement;

import org.jspecify.annotations.Nullable;

/**
 * Indicates that the placement driver (PD) rejected a request or is unreachable. The message is one
 * line for the user.
 */
public final class PdException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final Kind kind;

    private enum Kind {
        UNREACHABLE,
        ADDRESS_TAKEN,
        UPGRADE_PENDING,
        REJECTED,
        UNSUPPORTED
    }

    private PdException(String message, Kind kind, @Nullable Throwable cause) {
        super(message, cause);
        this.kind = kind;
    }

    /** PD did not respond. Retryable. */
    public static PdException unreachable(String message, Throwable cause) {
        return new PdException(message, Kind.UNREACHABLE, cause);
    }

    /** PD has no leader, or its response is overdue. Retryable. */
    public static PdException unreachable(String message) {
        return new PdException(message, Kind.UNREACHABLE, null);
    }

    /**
     * Another store is registered at this store's address. A joining store may retry, because the
     * other registration may expire. A running store has been replaced.
     */
    public static PdException addressTaken(String message, Throwable cause) {
        return new PdException(message, Kind.ADDRESS_TAKEN, cause);
    }

    /** The cluster version is too low for this release, until PD raises it. Retryable. */
    public static PdException upgradePending(String message) {
        return new PdException(message, Kind.UPGRADE_PENDING, null);
    }

    /** PD rejected the request. Not retryable. */
    public static PdException rejected(String message, Throwable cause) {
        return new PdException(message, Kind.REJECTED, cause);
    }

    /** A rejection that the store inferred from a response. Not retryable. */
    public static PdException rejected(String message) {
        return new PdException(message, Kind.REJECTED, null);
    }

    /** The server is not a PD, or has an incompatible version. Not retryable. */
    public static PdException unsupported(String message, Throwable cause) {
        return new PdException(message, Kind.UNSUPPORTED, cause);
    }

    /** Returns a copy whose message starts with {@code subject}. */
    public PdException withPrefix(String subject) {
        return new PdException(subject + ": " + getMessage(), kind, this);
    }

    /** Returns whether another store is registered at this store's address. */
    public boolean isAddressTaken() {
        return kind == Kind.ADDRESS_TAKEN;
    }

    public boolean isUpgradePending() {
        return kind == Kind.UPGRADE_PENDING;
    }

    /** Returns whether PD rejected the request permanently. */
    public boolean isRejection() {
        return kind == Kind.REJECTED;
    }

    /** Returns whether a retry may succeed. */
    public boolean isRetryable() {
        return switch (kind) {
            case UNREACHABLE, ADDRESS_TAKEN, UPGRADE_PENDING -> true;
            case REJECTED, UNSUPPORTED -> false;
        };
    }
}

package io.flaredb.server.placement;

import org.jspecify.annotations.Nullable;

/** The placement driver refused, or cannot be reached. The message is one line for a person. */
public final class PdException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final Kind kind;

    private enum Kind {
        UNREACHABLE,
        ADDRESS_TAKEN,
        REFUSED,
        NOT_UNDERSTOOD
    }

    private PdException(String message, Kind kind, @Nullable Throwable cause) {
        super(message, cause);
        this.kind = kind;
    }

    /** It did not answer: trying again may help. */
    public static PdException unreachable(String message, Throwable cause) {
        return new PdException(message, Kind.UNREACHABLE, cause);
    }

    /**
     * Another store is registered under this one's address. One that joins may try again, as the
     * other may be gone soon; one that serves has lost its place.
     */
    public static PdException addressTaken(String message, Throwable cause) {
        return new PdException(message, Kind.ADDRESS_TAKEN, cause);
    }

    /** It answered no: trying again does not help. */
    public static PdException rejected(String message, Throwable cause) {
        return new PdException(message, Kind.REFUSED, cause);
    }

    /** The same, concluded from an answer. */
    public static PdException rejected(String message) {
        return new PdException(message, Kind.REFUSED, null);
    }

    /** It is no placement driver, or one of another age: trying again does not help. */
    public static PdException unsupported(String message, Throwable cause) {
        return new PdException(message, Kind.NOT_UNDERSTOOD, cause);
    }

    /** The same, told with what it is about in front. */
    public PdException withPrefix(String subject) {
        return new PdException(subject + ": " + getMessage(), kind, this);
    }

    /** Whether another store is registered under this one's address. */
    public boolean isAddressTaken() {
        return kind == Kind.ADDRESS_TAKEN;
    }

    /** Whether it has looked at the request, and answered no for good. */
    public boolean isRejection() {
        return kind == Kind.REFUSED;
    }

    /** Whether the same request may be answered otherwise later. */
    public boolean isRetryable() {
        return switch (kind) {
            case UNREACHABLE, ADDRESS_TAKEN -> true;
            case REFUSED, NOT_UNDERSTOOD -> false;
        };
    }
}

package io.flaredb.client;

import org.jspecify.annotations.Nullable;

/**
 * Authentication or authorization failed. The request had no effect. The client does not retry it,
 * unless its token or certificate has changed since the request was sent.
 *
 * <p>If an earlier attempt of a write may have been applied, the client throws {@link
 * OutcomeUnknownException} instead, with this exception as the cause.
 */
public final class AccessDeniedException extends FlareDbException {
    private static final long serialVersionUID = 1;

    /** The step at which access was denied. */
    public enum Reason {
        /** The client and the servers do not trust each other, or only one side uses TLS. */
        TLS_HANDSHAKE,
        /** The token or certificate is missing, unknown, revoked or expired. */
        UNAUTHENTICATED,
        /** The user has no role that allows the operation. */
        PERMISSION_DENIED
    }

    private final Reason reason;

    public AccessDeniedException(Reason reason, String message, @Nullable Throwable cause) {
        super(message, cause);
        this.reason = reason;
    }

    public Reason reason() {
        return reason;
    }

    @Override
    public AccessDeniedException withCallerStack() {
        return new AccessDeniedException(reason, getMessage(), this);
    }
}

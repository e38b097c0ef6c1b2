package io.flaredb.rpc;

/**
 * Thrown when a server cannot bind its address, for example because the port is in use. The message
 * is a single line with the address and the reason.
 */
public final class CannotListenException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    CannotListenException(HostAndPort address, String reason, Throwable cause) {
        super("cannot listen on " + address + ": " + reason, cause);
    }

    CannotListenException(HostAndPort address, String reason) {
        super("cannot listen on " + address + ": " + reason);
    }
}

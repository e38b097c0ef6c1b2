package io.flaredb.rpc;

import io.flaredb.net.HostAndPort;

/**
 * Thrown when a server cannot bind its address, for example because the port is in use. The message
 * is a single line with the address and the reason.
 */
public final class CannotListenException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private static final String ADDRESS_IN_USE = "the address is already in use";

    private CannotListenException(HostAndPort address, String reason, Throwable cause) {
        super("cannot listen on " + address + ": " + reason, cause);
    }

    CannotListenException(HostAndPort address, String reason) {
        super("cannot listen on " + address + ": " + reason);
    }

    /**
     * Describes a failed bind by its root cause. Netty wraps bind errors, and their wording varies.
     */
    public static CannotListenException of(HostAndPort address, Throwable failure) {
        String reason = "unknown reason";
        for (Throwable t = failure; t != null; t = t.getCause()) {
            String message = t.getMessage();
            if (message != null) {
                reason = message;
            }
        }
        if (reason.contains("Address already in use")) {
            reason = ADDRESS_IN_USE;
        } else if (address.resolve().isUnresolved()) {
            reason = "unknown host";
        }
        return new CannotListenException(address, reason, failure);
    }

    /** Returns whether another socket is bound to the address. */
    public boolean isAddressInUse() {
        return String.valueOf(getMessage()).endsWith(ADDRESS_IN_USE);
    }
}

package io.flaredb.rpc.address;

/**
 * Indicates that a server's advertised address does not lead to that server. The message is one
 * line for the user.
 */
public final class AdvertisedAddressException extends RuntimeException {
    private static final long serialVersionUID = 1;

    AdvertisedAddressException(String message) {
        super(message);
    }
}

package io.flaredb.server.apply;

/**
 * Indicates that a replica's checksum was not computed. The message is a one-line reason for the
 * user.
 */
public final class ConsistencyCheckException extends RuntimeException {
    private static final long serialVersionUID = 1;

    public ConsistencyCheckException(String message) {
        super(message, null, false, false);
    }
}

package io.flaredb.net.tls;

/** Indicates that a certificate or key file is unusable. The message is one line for the user. */
public final class TlsFileException extends RuntimeException {
    private static final long serialVersionUID = 1;

    public TlsFileException(String message) {
        super(message);
    }

    public TlsFileException(String message, Throwable cause) {
        super(message, cause);
    }
}

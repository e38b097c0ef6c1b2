package io.flaredb.server.apply;

/** A replica was not looked at; the message is one line for a person and says why. */
public final class ConsistencyCheckException extends RuntimeException {
    private static final long serialVersionUID = 1;

    public ConsistencyCheckException(String why) {
        super(why, null, false, false);
    }
}

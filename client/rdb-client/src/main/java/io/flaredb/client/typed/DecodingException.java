package io.flaredb.client.typed;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.InvalidRequestException;

/**
 * A {@link TypedKv} found a value that its codec rejects, or a key that is not UTF-8. The stored
 * data is unchanged, and the other keys remain usable.
 */
public final class DecodingException extends InvalidRequestException {
    private static final long serialVersionUID = 1;

    private final byte[] key;

    DecodingException(Bytes key, String message, Throwable cause) {
        super(message, cause);
        this.key = key.toByteArray();
    }

    /** Returns the complete key, including the view's prefix. */
    public Bytes key() {
        return Bytes.of(key);
    }

    @Override
    public DecodingException withCallerStack() {
        return new DecodingException(key(), getMessage(), this);
    }
}

package io.flaredb.net.connect;

import io.grpc.Metadata;
import org.jspecify.annotations.Nullable;

/**
 * Marks a call that a server rejected at its connection limit. The server has read none of the
 * call's requests, so they had no effect.
 */
public final class ConnectionRejection {
    private static final Metadata.Key<String> TRAILER =
            Metadata.Key.of("flaredb-connection-rejected", Metadata.ASCII_STRING_MARSHALLER);

    private ConnectionRejection() {}

    /** Returns the trailers of a rejected call. */
    public static Metadata trailers() {
        Metadata trailers = new Metadata();
        trailers.put(TRAILER, "1");
        return trailers;
    }

    /** Returns whether these are the trailers of a rejected call. */
    public static boolean isIn(@Nullable Metadata trailers) {
        return trailers != null && trailers.containsKey(TRAILER);
    }
}

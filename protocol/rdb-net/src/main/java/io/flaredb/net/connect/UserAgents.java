package io.flaredb.net.connect;

import io.grpc.Metadata;
import java.util.Objects;

/** The prefixes of the user agents that tell a server the purpose of a connection. */
public final class UserAgents {
    /** A connection of another server. With TLS, it also needs a node certificate. */
    public static final String STORE = "flaredb-store";

    private static final Metadata.Key<String> HEADER =
            Metadata.Key.of("user-agent", Metadata.ASCII_STRING_MARSHALLER);

    private UserAgents() {}

    /** Returns the user agent of a call, or an empty string. */
    public static String of(Metadata headers) {
        return Objects.requireNonNullElse(headers.get(HEADER), "");
    }
}

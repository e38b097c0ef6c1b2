package io.flaredb.net.connect;

import io.grpc.Metadata;
import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/**
 * The header that binds a client to one user while its token or certificate is rotated. Writes are
 * deduplicated per user, so a retry as another user could apply a write twice.
 *
 * <p>A client sends the header with the user to which it is bound, or empty before its first
 * response. The server denies the call if it has authenticated another user. It responds to an
 * empty header with the authenticated user.
 */
public final class UserBinding {
    private static final Metadata.Key<byte[]> HEADER =
            Metadata.Key.of("flaredb-user-bin", Metadata.BINARY_BYTE_MARSHALLER);

    private UserBinding() {}

    public static void put(Metadata headers, String user) {
        headers.put(HEADER, user.getBytes(StandardCharsets.UTF_8));
    }

    /** Returns the value of the header, or null if it is absent. */
    public static @Nullable String userIn(Metadata headers) {
        byte[] user = headers.get(HEADER);
        return user == null ? null : new String(user, StandardCharsets.UTF_8);
    }
}

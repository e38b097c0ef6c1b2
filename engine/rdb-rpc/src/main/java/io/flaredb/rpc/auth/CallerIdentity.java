package io.flaredb.rpc.auth;

import io.flaredb.bytes.internal.Namespace;
import io.grpc.Context;
import java.net.SocketAddress;
import org.jspecify.annotations.Nullable;

/**
 * The authenticated sender of a request. It contains no secret and no permissions: {@link
 * AccessControl} looks those up in the current policy for every request.
 *
 * @param name the user's name, or the kind in lower case if the caller is not a user
 * @param tokenId the ID of the token that the user presented; empty if there was none
 * @param forwarded whether a node sent the request on behalf of the user
 * @param address the remote address of the connection, if it is known
 */
public record CallerIdentity(
        Kind kind,
        String name,
        String tokenId,
        boolean forwarded,
        @Nullable SocketAddress address) {
    /** The built-in user, who has every permission and needs no policy. */
    public static final String ROOT = "root";

    /** Precedes the name in the {@code tokenId} of a certificate that an extension authorizes. */
    public static final String COMMON_NAME = "CN=";

    /** A remote client that has not authenticated. Without TLS, this is every remote caller. */
    public static final CallerIdentity ANONYMOUS =
            new CallerIdentity(Kind.ANONYMOUS, "anonymous", "", false, null);

    /** The application that embeds the store in its own process. */
    public static final CallerIdentity EMBEDDED =
            new CallerIdentity(Kind.EMBEDDED, "embedded", "", false, null);

    /** Another process of the cluster. */
    public static final CallerIdentity NODE =
            new CallerIdentity(Kind.NODE, "node", "", false, null);

    static final Context.Key<CallerIdentity> CONTEXT_KEY =
            Context.keyWithDefault("flaredb-caller", ANONYMOUS);

    /** The names of created users have no colon. */
    private static final String OWNER_PREFIX = "owner:";

    /** The kinds of callers. */
    public enum Kind {
        ANONYMOUS,
        EMBEDDED,
        NODE,
        USER
    }

    /** Returns the caller of the gRPC call that the current thread is handling. */
    public static CallerIdentity current() {
        return CONTEXT_KEY.get();
    }

    /** Returns a context in which this is the {@link #current} caller. */
    public Context attachTo(Context context) {
        return context.withValue(CONTEXT_KEY, this);
    }

    /** Returns the identity of a user who has presented a client certificate. */
    public static CallerIdentity user(String name) {
        return new CallerIdentity(Kind.USER, name, "", false, null);
    }

    /**
     * Returns the built-in user for the callers that an extension authorizes itself. It has full
     * access to one namespace, and to nothing else.
     */
    public static CallerIdentity ownerOf(Namespace namespace) {
        return user(OWNER_PREFIX + namespace.type() + '/' + namespace.name());
    }

    /** Returns whether this is the {@link #ownerOf owner} of any namespace. */
    public boolean isNamespaceOwner() {
        return kind == Kind.USER && name.startsWith(OWNER_PREFIX);
    }

    /** Returns whether this is the {@link #ownerOf owner} of the given namespace. */
    public boolean owns(Namespace namespace) {
        return isNamespaceOwner() && name.equals(ownerOf(namespace).name);
    }

    /** Returns the user's name, or an empty string if the caller is not a user. */
    public String userName() {
        return kind == Kind.USER ? name : "";
    }

    /** Returns this identity with the remote address of its connection. */
    public CallerIdentity from(@Nullable SocketAddress remote) {
        return new CallerIdentity(kind, name, tokenId, forwarded, remote);
    }

    /** Returns this identity with the ID of a credential that an extension verifies itself. */
    public CallerIdentity withTokenId(String id) {
        return new CallerIdentity(kind, name, id, forwarded, address);
    }

    /** Describes the caller for an error message. */
    @Override
    public String toString() {
        return switch (kind) {
            case ANONYMOUS -> "an anonymous caller";
            case EMBEDDED -> "the embedding application";
            case NODE -> "a node";
            case USER -> "user \"" + AuditLog.printable(name) + "\"";
        };
    }
}

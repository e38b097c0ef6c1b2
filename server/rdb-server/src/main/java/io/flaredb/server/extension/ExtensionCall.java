package io.flaredb.server.extension;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * An authenticated request for an extension.
 *
 * @param user the caller's name; empty unless the caller is a user
 * @param isAdmin whether the caller is a node, a cluster administrator or the namespace's owner, or
 *     TLS is off
 * @param clusterHasDedicatedCa whether any node has ever reported a port with its own CA. Such a
 *     port rejects the cluster's users, and the report does not name its namespace.
 * @param isReadable whether the caller may read a key of the extension's key space; it filters keys
 *     that the request does not name
 * @param auditDenial records a denial that depends on stored data, given a reason that follows the
 *     name of the caller
 */
public record ExtensionCall(
        Namespace namespace,
        ByteString payload,
        String user,
        boolean isAdmin,
        boolean clusterHasDedicatedCa,
        Predicate<Bytes> isReadable,
        Consumer<String> auditDenial) {}

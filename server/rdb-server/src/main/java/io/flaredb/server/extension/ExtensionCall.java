package io.flaredb.server.extension;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.internal.Namespace;

/**
 * An authenticated request for an extension.
 *
 * @param user the caller's name; empty unless the caller is a user
 * @param isAdmin whether the caller is a node or a cluster administrator, or TLS is off
 */
public record ExtensionCall(
        Namespace namespace, ByteString payload, String user, boolean isAdmin) {}

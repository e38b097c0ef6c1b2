package io.flaredb.server.extension;

import com.google.common.collect.Maps;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.storage.engine.ExtensionStorage;
import java.security.MessageDigest;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Confines a namespace that authenticates its own users to the ports that this process serves for
 * it, if the store has neither TLS nor {@code --insecure}.
 *
 * <p>Such a store cannot tell an administrator or another node from any other local process. It
 * therefore executes no other request for the namespace, and gives no copy of it to a backup or to
 * another store. Thread-safe.
 */
public final class NamespaceGuard {
    private final ExtensionStorage storage;
    private final boolean isActive;
    private final Map<String, StoreExtension> byType =
            Maps.uniqueIndex(StoreExtension.loadAll(), StoreExtension::type);

    /** One per namespace, because a port also sends it to the store that leads an open one. */
    private final Map<Namespace, byte[]> portSecrets = new ConcurrentHashMap<>();

    public NamespaceGuard(ExtensionStorage storage, AccessControl access) {
        this.storage = storage;
        this.isActive = access == AccessControl.LOOPBACK;
    }

    /** Returns whether the store has neither TLS nor {@code --insecure}. */
    public boolean isActive() {
        return isActive;
    }

    /**
     * Returns the secret that marks the requests of a namespace's port. An identity would not do,
     * because the store retries its own requests over the network.
     *
     * @param newSecret supplies unpredictable bytes for the first port of a namespace
     */
    public ByteString portSecret(Namespace namespace, Supplier<ByteString> newSecret) {
        return isActive
                ? ByteString.copyFrom(
                        portSecrets.computeIfAbsent(namespace, _ -> newSecret.get().toByteArray()))
                : ByteString.EMPTY;
    }

    /**
     * Returns the reason to reject a request for a namespace, or null. It reads at most one record,
     * which is in memory while the namespace is in use.
     */
    public @Nullable String findDenial(Namespace namespace, ByteString portSecret) {
        return !isActive
                        || MessageDigest.isEqual(
                                portSecrets.get(namespace), portSecret.toByteArray())
                ? null
                : denialOf(namespace);
    }

    /** Returns the reason not to copy or replace the data of a range, or null. May block. */
    public @Nullable String findDenial(KeyRange range) {
        if (!isActive) {
            return null;
        }
        return storage.namespacesIn(range).stream()
                .map(this::denialOf)
                .filter(Objects::nonNull)
                .findFirst()
                .orElse(null);
    }

    private @Nullable String denialOf(Namespace namespace) {
        StoreExtension extension = byType.get(namespace.type());
        if (extension == null || !extension.authenticatesUsers(storage, namespace)) {
            return null;
        }
        return "the %s has authentication enabled, and a node without TLS cannot identify administrators or other nodes, so it serves the key space only on its own %s port; use that port, or restart the nodes with TLS, or with --insecure to give every caller full access"
                .formatted(namespace, namespace.type());
    }
}

package io.flaredb.etcd;

import io.flaredb.net.tls.TlsFiles;
import org.jspecify.annotations.Nullable;

/**
 * The settings of one etcd port. Each {@code with} method returns a modified copy.
 *
 * @param tls the port's own certificate, and the CAs whose certificates have full access to the key
 *     space; null for the node's TLS and users
 */
public record EtcdServerOptions(@Nullable TlsFiles tls) {
    public static final EtcdServerOptions DEFAULT = new EtcdServerOptions(null);

    public EtcdServerOptions withTls(TlsFiles value) {
        return new EtcdServerOptions(value);
    }
}

package io.flaredb.etcd;

import io.flaredb.etcd.proto.Retention;
import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.net.tls.TlsFiles;
import org.jspecify.annotations.Nullable;

/**
 * The settings of one etcd port.
 *
 * @param tls the port's own certificate, and the CAs whose certificates may use the key space; null
 *     for the node's TLS and users
 * @param clientUrl the URL in the member list; null to derive it from the port's address
 * @param retention the history that automatic compaction keeps; null turns it off
 */
public record EtcdServerOptions(
        @Nullable TlsFiles tls,
        @Nullable String clientUrl,
        EtcdRequestLimits limits,
        @Nullable Retention retention) {
    public static final EtcdServerOptions DEFAULT =
            new EtcdServerOptions(null, null, EtcdRequestLimits.DEFAULT, null);
}

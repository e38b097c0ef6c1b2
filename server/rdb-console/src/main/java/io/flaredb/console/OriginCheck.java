package io.flaredb.console;

import com.google.common.net.HostAndPort;
import com.google.common.net.InetAddresses;
import io.flaredb.rpc.http.HttpCall;
import java.net.InetAddress;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Rejects the requests that another website makes through an operator's browser. The {@code Host}
 * check prevents DNS rebinding, and the origin checks prevent cross-site request forgery.
 * Immutable.
 */
final class OriginCheck {
    private final Set<String> hosts;
    private final boolean tls;

    OriginCheck(Set<String> hosts, boolean tls) {
        this.hosts =
                Stream.concat(hosts.stream(), Stream.of("localhost", "127.0.0.1", "::1"))
                        .map(OriginCheck::canonical)
                        .collect(Collectors.toUnmodifiableSet());
        this.tls = tls;
    }

    /** Returns why the request must be rejected, or an empty result if it is acceptable. */
    Optional<String> problem(HttpCall call) {
        String authority = call.headers().getOrDefault("host", "");
        if (!isOwnHost(authority, call.localAddress().getAddress())) {
            return Optional.of(
                    "the console is not served at host \"%s\"; use the node's address, or add the name to --console-hosts"
                            .formatted(authority));
        }
        return isSameOrigin(call, authority)
                ? Optional.empty()
                : Optional.of("the console accepts no requests from other origins");
    }

    /** Ignores the port, which a tunnel or a container may change. */
    private boolean isOwnHost(String authority, InetAddress local) {
        try {
            String host = canonical(HostAndPort.fromString(authority).getHost());
            return hosts.contains(host) || host.equals(InetAddresses.toAddrString(local));
        } catch (IllegalArgumentException malformed) {
            return false;
        }
    }

    private boolean isSameOrigin(HttpCall call, String authority) {
        String origin = call.headers().get("origin");
        // A proxy may add TLS, but must not remove it.
        if (origin != null
                && !origin.equalsIgnoreCase("https://" + authority)
                && (tls || !origin.equalsIgnoreCase("http://" + authority))) {
            return false;
        }
        // Another site may link to the start page, which changes nothing and which it cannot read.
        boolean followsLink =
                call.path().equals("/") && "document".equals(call.headers().get("sec-fetch-dest"));
        return followsLink
                || call.headers()
                        .getOrDefault("sec-fetch-site", "none")
                        .matches("none|same-origin");
    }

    private static String canonical(String host) {
        return InetAddresses.isInetAddress(host)
                ? InetAddresses.toAddrString(InetAddresses.forString(host))
                : host.toLowerCase(Locale.ROOT);
    }
}

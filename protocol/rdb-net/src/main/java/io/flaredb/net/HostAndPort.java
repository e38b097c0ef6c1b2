package io.flaredb.net;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.URISyntaxException;

/**
 * A validated network address, written {@code host:port}. An IPv6 address is written in brackets:
 * {@code [::1]:2379}.
 *
 * <p>Guava parses and formats the text. This type adds the checks that Guava omits: the port is
 * required, and the host must be one that gRPC can connect to.
 *
 * @param host a host name or an IP address, without brackets
 * @param port 0 to 65,535; 0 makes a server bind to any free port
 */
public record HostAndPort(String host, int port) {
    private static final int MAX_PORT = 65_535;

    private static final String INVALID_HOST =
            "neither an IP address nor a name of letters, digits, hyphens and dots";

    /**
     * Validates the host and the port.
     *
     * @throws IllegalArgumentException if either is invalid
     */
    public HostAndPort {
        if (!isValidHost(host)) {
            throw new IllegalArgumentException("host \"" + host + "\" is " + INVALID_HOST);
        }
        if (port < 0 || port > MAX_PORT) {
            throw new IllegalArgumentException(
                    "port is " + port + "; it must be between 0 and " + MAX_PORT);
        }
    }

    /**
     * Parses an address to listen on. Port 0 is accepted.
     *
     * @throws IllegalArgumentException if the text is not a valid {@code host:port}
     */
    public static HostAndPort parse(String text) {
        return parse(text, 0);
    }

    /**
     * Parses an address to connect to.
     *
     * @throws IllegalArgumentException if the text is not a valid {@code host:port}, or the port is
     *     0
     */
    public static HostAndPort parseReachable(String text) {
        return parse(text, 1);
    }

    private static HostAndPort parse(String text, int minPort) {
        com.google.common.net.HostAndPort parsed;
        try {
            parsed = com.google.common.net.HostAndPort.fromString(text);
        } catch (IllegalArgumentException e) {
            // Guava throws the same exception for bad syntax and for a port that is too large.
            throw text.matches("([^\\[:]+|\\[.*:.*]):\\d+")
                    ? invalidPort(text, minPort)
                    : malformed(text);
        }
        String host = parsed.getHost();
        if (!parsed.hasPort() || host.isEmpty()) {
            throw malformed(text);
        }
        if (!isValidHost(host)) {
            throw new IllegalArgumentException(
                    "address \"" + text + "\": \"" + host + "\" is " + INVALID_HOST);
        }
        if (parsed.getPort() < minPort) {
            throw invalidPort(text, minPort);
        }
        return new HostAndPort(host, parsed.getPort());
    }

    /** Returns an address with the same host and the given port. */
    public HostAndPort withPort(int newPort) {
        return new HostAndPort(host, newPort);
    }

    /**
     * Resolves the host, which may block. The result {@linkplain InetSocketAddress#isUnresolved()
     * is unresolved} if the host is unknown.
     */
    public InetSocketAddress resolve() {
        return new InetSocketAddress(host, port);
    }

    /** Returns the address without resolving the host. */
    public InetSocketAddress unresolved() {
        return InetSocketAddress.createUnresolved(host, port);
    }

    /**
     * Returns a gRPC target. Without the scheme, gRPC would use whichever resolver the host
     * application has registered as its default.
     */
    public String dnsTarget() {
        try {
            return new URI("dns", "", "/" + this, null).toString();
        } catch (URISyntaxException e) {
            throw new IllegalStateException(e); // the constructor rejects invalid hosts
        }
    }

    /** Returns whether the host resolves to a loopback address. May block on name resolution. */
    public boolean isLoopback() {
        InetAddress ip = resolve().getAddress();
        return ip != null && ip.isLoopbackAddress();
    }

    /** Returns whether the host is 0.0.0.0 or {@code ::}. May block on name resolution. */
    public boolean isWildcard() {
        InetAddress ip = resolve().getAddress();
        return ip != null && ip.isAnyLocalAddress();
    }

    /** Returns the address in the format that {@link #parse(String)} accepts. */
    @Override
    public String toString() {
        return com.google.common.net.HostAndPort.fromParts(host, port).toString();
    }

    private static IllegalArgumentException malformed(String text) {
        return new IllegalArgumentException(
                "address \"%s\" is not host:port, for example 127.0.0.1:2379 or [::1]:2379"
                        .formatted(text));
    }

    private static IllegalArgumentException invalidPort(String text, int minPort) {
        return new IllegalArgumentException(
                "address \"%s\": port must be between %d and %d"
                        .formatted(text, minPort, MAX_PORT));
    }

    /** gRPC builds a URI from the host, so the host must be valid in a URI (no underscores). */
    private static boolean isValidHost(String host) {
        try {
            String parsed = new URI(null, null, host, -1, null, null, null).getHost();
            return (host.indexOf(':') < 0 ? host : "[" + host + "]").equals(parsed);
        } catch (URISyntaxException e) {
            return false;
        }
    }
}

package io.flaredb.client.internal.transport;

import com.google.common.net.HostAndPort;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.net.connect.PdLocator;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.URISyntaxException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Parses {@code host:port} addresses and checks that gRPC can connect to them. */
public final class Addresses {
    private Addresses() {}

    /**
     * Parses an address. An IPv6 host must be enclosed in brackets.
     *
     * @throws InvalidRequestException if the text is not {@code host:port} or the host is invalid
     */
    public static HostAndPort parse(String text) {
        HostAndPort address;
        try {
            address = HostAndPort.fromString(text);
        } catch (IllegalArgumentException e) {
            throw malformed(text, e);
        }
        if (address.getHost().isEmpty() || address.getPortOrDefault(0) == 0) {
            throw malformed(text, null);
        }
        if (!isValidUriHost(address.getHost())) {
            throw new InvalidRequestException(
                    "address \""
                            + text
                            + "\": \""
                            + address.getHost()
                            + "\" is neither an IP address nor a name of letters, digits, hyphens"
                            + " and dots");
        }
        return address;
    }

    /**
     * Parses a comma-separated list of addresses.
     *
     * @throws InvalidRequestException if an address is invalid or the list is too long
     */
    public static List<HostAndPort> parseList(String text) {
        List<String> addresses;
        try {
            addresses = PdLocator.split(text);
        } catch (IllegalArgumentException e) {
            throw new InvalidRequestException(String.valueOf(e.getMessage()), e);
        }
        return addresses.stream().map(Addresses::parse).toList();
    }

    static InetSocketAddress unresolved(HostAndPort address) {
        return InetSocketAddress.createUnresolved(address.getHost(), address.getPort());
    }

    private static InvalidRequestException malformed(String text, @Nullable Throwable cause) {
        return new InvalidRequestException(
                "address \""
                        + text
                        + "\" is not host:port, for example 127.0.0.1:2379 or [::1]:2379",
                cause);
    }

    /** gRPC builds a URI from the host, so it cannot connect to a name with an underscore. */
    private static boolean isValidUriHost(String host) {
        try {
            String parsed = new URI(null, null, host, -1, null, null, null).getHost();
            return (host.contains(":") ? "[" + host + "]" : host).equals(parsed);
        } catch (URISyntaxException e) {
            return false;
        }
    }

    /**
     * Returns a target for gRPC's DNS resolver. Without the scheme, gRPC would use whichever
     * resolver the host application has registered as its default.
     */
    static String target(HostAndPort address) {
        try {
            return new URI("dns", "", "/" + address, null).toString();
        } catch (URISyntaxException e) {
            throw new IllegalStateException(e); // parse() rejects invalid hosts
        }
    }
}

package io.flaredb.s3;

import java.math.BigInteger;
import java.net.InetAddress;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The value of {@code NO_PROXY}. It accepts the entries of both curl and the AWS CLI, and ignores
 * malformed ones. It never resolves a name.
 */
record NoProxyList(String entries) {
    private static final Pattern WITH_PORT = Pattern.compile("(\\[.*]|[^:]*):(\\d+)");
    private static final Pattern ADDRESS_RANGE = Pattern.compile("([^/]+)(?:/(\\d{1,3}))?");

    boolean contains(String host, int port) {
        return Stream.of(entries.split("[,\\s]+"))
                .anyMatch(entry -> matches(entry, normalize(host), port));
    }

    private static boolean matches(String entry, String host, int port) {
        Matcher withPort = WITH_PORT.matcher(entry);
        if (withPort.matches()) {
            return withPort.group(2).equals(String.valueOf(port))
                    && matches(withPort.group(1), host, port);
        }
        if (entry.equals("*")) {
            return true;
        }
        String name = normalize(entry);
        return address(host)
                .map(address -> isInRange(address, name))
                .orElseGet(() -> ("." + host).endsWith("." + name));
    }

    /** Removes the dots around a domain, a leading wildcard, and the brackets of an address. */
    private static String normalize(String name) {
        return name.toLowerCase(Locale.ROOT).replaceAll("^\\*?\\.|\\.$|[\\[\\]]", "");
    }

    /** A range is one address, or a network in CIDR notation. */
    private static boolean isInRange(byte[] address, String range) {
        Matcher parts = ADDRESS_RANGE.matcher(range);
        if (!parts.matches()) {
            return false;
        }
        int bits = address.length * Byte.SIZE;
        int hostBits = parts.group(2) == null ? 0 : bits - Integer.parseInt(parts.group(2));
        return address(parts.group(1))
                .filter(network -> network.length == address.length)
                .map(network -> new BigInteger(1, network).xor(new BigInteger(1, address)))
                .filter(difference -> difference.bitLength() <= hostBits)
                .isPresent();
    }

    private static Optional<byte[]> address(String literal) {
        try {
            return Optional.of(InetAddress.ofLiteral(literal).getAddress());
        } catch (IllegalArgumentException _) {
            return Optional.empty();
        }
    }
}

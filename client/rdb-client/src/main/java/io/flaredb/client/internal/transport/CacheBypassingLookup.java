package io.flaredb.client.internal.transport;

import io.flaredb.net.connect.HostResolver;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Function;

/**
 * Looks up the host name of one channel, and bypasses the JVM's address cache after a failure.
 *
 * <p>By default the JVM caches an address for 30 s and an unknown host for 10 s. A library can
 * neither evict an entry nor change these settings for the application. The first lookup uses only
 * the JVM. Every later lookup follows a failure, so it also queries the name service directly and
 * prefers that result. The JVM's addresses remain as a fallback, because the JVM may use sources
 * that the direct query does not know.
 */
final class CacheBypassingLookup implements HostResolver.Lookup {
    private final HostResolver.Lookup jvm;
    private final Function<String, List<InetAddress>> direct;
    private volatile boolean usedBefore;

    CacheBypassingLookup() {
        this(
                host -> List.of(InetAddress.getAllByName(host)),
                host -> DirectNameService.ofSystem().addressesOf(host));
    }

    /** Creates a lookup with custom sources, for tests. */
    CacheBypassingLookup(HostResolver.Lookup jvm, Function<String, List<InetAddress>> direct) {
        this.jvm = jvm;
        this.direct = direct;
    }

    @Override
    public List<InetAddress> addressesOf(String host) throws UnknownHostException {
        if (!usedBefore) {
            usedBefore = true;
            return jvm.addressesOf(host);
        }
        Set<InetAddress> addresses = new LinkedHashSet<>(direct.apply(host));
        try {
            addresses.addAll(jvm.addressesOf(host));
        } catch (UnknownHostException e) {
            if (addresses.isEmpty()) {
                throw e;
            }
        }
        return List.copyOf(addresses);
    }
}

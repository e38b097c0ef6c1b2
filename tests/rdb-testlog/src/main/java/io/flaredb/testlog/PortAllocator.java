package io.flaredb.it.process;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;

/** Allocates ports for processes that must keep their address across restarts. */
public final class PortAllocator {
    // The range is below Linux's ephemeral ports. While a process is down, its port must not be
    // assigned to an outgoing connection, such as a client's attempt to connect to that same port.
    private static final int MIN_PORT = 10_240;
    private static final int MAX_PORT = 32_767;

    // A server takes the first free port of this range as its default HTTP port.
    private static final int MIN_HTTP_PORT = 20_180;
    private static final int MAX_HTTP_PORT = 20_290;

    /** A port is never allocated twice, because its owner may be only temporarily down. */
    private static final Set<Integer> ALLOCATED = ConcurrentHashMap.newKeySet();

    private PortAllocator() {}

    /** Returns an unused loopback address as {@code host:port}. */
    public static String address() {
        while (true) {
            int port = ThreadLocalRandom.current().nextInt(MIN_PORT, MAX_PORT + 1);
            if (port >= MIN_HTTP_PORT && port <= MAX_HTTP_PORT) {
                continue;
            }
            try (ServerSocket socket = new ServerSocket()) {
                socket.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), port));
                if (ALLOCATED.add(port)) {
                    return "127.0.0.1:" + port;
                }
            } catch (IOException inUse) {
                // Try another port.
            }
        }
    }
}

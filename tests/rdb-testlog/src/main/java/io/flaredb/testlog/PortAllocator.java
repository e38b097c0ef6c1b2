package io.flaredb.testlog;

import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Stream;

/**
 * Allocates TCP ports that no other test takes, also while their owner does not listen. Use it
 * instead of port 0 for a server that restarts at its address, and for an address that must refuse
 * connections.
 *
 * <p>The UDP port of the same number stays bound until the JVM exits. This reserves the number
 * against the tests of other JVMs too.
 */
public final class PortAllocator {
    // The range is below Linux's ephemeral ports, which go to outgoing connections and to servers
    // that listen on port 0.
    private static final int MIN_PORT = 10_240;
    private static final int MAX_PORT = 32_767;

    // A server takes the first free port of this range as its default HTTP port.
    private static final int MIN_HTTP_PORT = 20_180;
    private static final int MAX_HTTP_PORT = 20_290;

    private static final int MAX_ATTEMPTS = 1_000;

    /** The garbage collector would close an unreferenced socket. */
    private static final Queue<DatagramSocket> RESERVATIONS = new ConcurrentLinkedQueue<>();

    private PortAllocator() {}

    /** Returns an unused loopback address as {@code host:port}. */
    public static String address() {
        return "127.0.0.1:" + port();
    }

    /**
     * Returns unused loopback addresses in ascending order. Among the nodes of a new cluster, the
     * one with the lowest address runs the initialization.
     */
    public static List<String> addresses(int count) {
        return Stream.generate(PortAllocator::address).limit(count).sorted().toList();
    }

    /** Returns an unused port of the loopback interface. */
    public static int port() {
        InetAddress loopback = InetAddress.getLoopbackAddress();
        IOException inUse = null;
        for (int attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
            int port = ThreadLocalRandom.current().nextInt(MIN_PORT, MAX_PORT + 1);
            if (port >= MIN_HTTP_PORT && port <= MAX_HTTP_PORT) {
                continue;
            }
            try {
                // The probe comes second, because it would disturb the port's owner.
                RESERVATIONS.add(new DatagramSocket(port, loopback));
                new ServerSocket(port, 1, loopback).close();
                return port;
            } catch (IOException e) {
                inUse = e;
            }
        }
        throw new IllegalStateException("no free port after " + MAX_ATTEMPTS + " attempts", inUse);
    }
}

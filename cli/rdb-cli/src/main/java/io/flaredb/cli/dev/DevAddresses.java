package io.flaredb.cli.dev;

import io.flaredb.net.HostAndPort;
import io.flaredb.rpc.address.ServerAddress;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.ServerSocket;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** Assigns addresses to the nodes of {@code flaredb dev --nodes N}. */
final class DevAddresses {
    private static final int MAX_PORT = 65_535;

    private final List<ServerAddress> addresses = new ArrayList<>();
    private final Set<Integer> ports = new HashSet<>();

    /**
     * Adds nodes on consecutive ports. Port 0 is replaced by free ports now, because every node
     * must know the others' addresses when it starts.
     *
     * @throws IllegalArgumentException if the ports would exceed the highest port
     */
    void add(ServerAddress first, int count) {
        for (int i = 0; i < count; i++) {
            HostAndPort listen = offset(first.listen(), i, count);
            ServerAddress address = new ServerAddress(listen, offset(first.advertised(), i, count));
            addresses.add(address.boundTo(listen.port() == 0 ? freePort() : listen.port()));
        }
    }

    List<ServerAddress> all() {
        return List.copyOf(addresses);
    }

    static HostAndPort offset(HostAndPort first, int index, int count) {
        if (first.port() + count - 1 > MAX_PORT) {
            throw new IllegalArgumentException(
                    "address %s leaves too few ports for %d nodes; the highest port is %d"
                            .formatted(first, count, MAX_PORT));
        }
        return first.port() == 0 ? first : first.withPort(first.port() + index);
    }

    private int freePort() {
        while (true) {
            try (ServerSocket socket = new ServerSocket(0)) {
                if (ports.add(socket.getLocalPort())) {
                    return socket.getLocalPort();
                }
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }
}

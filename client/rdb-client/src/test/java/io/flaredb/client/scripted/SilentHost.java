package io.flaredb.client.scripted;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Accepts connections on a loopback port, sends nothing, and keeps them open until it is closed.
 */
public final class SilentHost implements AutoCloseable {
    private final ServerSocket listening;
    private final List<Socket> accepted = new ArrayList<>(); // owned by the acceptor while it runs
    private final Thread acceptor = new Thread(this::acceptAll, "silent-host");

    public SilentHost(int port) throws IOException {
        listening = new ServerSocket(port, 50, InetAddress.getLoopbackAddress());
        acceptor.start();
    }

    private void acceptAll() {
        for (Socket next = accept(); next != null; next = accept()) {
            accepted.add(next);
        }
    }

    private @Nullable Socket accept() {
        try {
            return listening.accept();
        } catch (IOException closed) {
            return null;
        }
    }

    /** Releases the port but keeps the accepted connections open. */
    public void stopListening() throws IOException, InterruptedException {
        listening.close();
        acceptor.join();
    }

    @Override
    public void close() throws IOException, InterruptedException {
        stopListening();
        for (Socket each : accepted) {
            each.close();
        }
    }
}

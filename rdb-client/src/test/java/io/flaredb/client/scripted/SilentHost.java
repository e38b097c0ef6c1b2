package io.flaredb.client.scripted;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Takes connections on a loopback port, says nothing, and keeps them until it is closed. */
public final class SilentHost implements AutoCloseable {
    private final ServerSocket listening;
    private final List<Socket> taken = new ArrayList<>(); // the thread's own while it runs
    private final Thread taking = new Thread(this::take, "silent-host");

    public SilentHost(int port) throws IOException {
        listening = new ServerSocket(port, 50, InetAddress.getLoopbackAddress());
        taking.start();
    }

    private void take() {
        for (Socket next = accept(); next != null; next = accept()) {
            taken.add(next);
        }
    }

    private @Nullable Socket accept() {
        try {
            return listening.accept();
        } catch (IOException closed) {
            return null;
        }
    }

    /** Takes no more; somebody else may listen there. */
    public void stopListening() throws IOException, InterruptedException {
        listening.close();
        taking.join();
    }

    @Override
    public void close() throws IOException, InterruptedException {
        stopListening();
        for (Socket each : taken) {
            each.close();
        }
    }
}

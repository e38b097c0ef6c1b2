package io.flaredb.client.internal.remote;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** A TCP proxy that simulates a slow link to a loopback port. */
final class SlowLinkProxy implements AutoCloseable {
    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final List<Socket> sockets = new CopyOnWriteArrayList<>();
    private final long bytesPerSecond;

    /** Each direction of a connection stalls permanently after this many bytes. */
    volatile long stallAfterBytes = Long.MAX_VALUE;

    /** Starts a proxy that limits each direction of each connection to the given rate. */
    SlowLinkProxy(int targetPort, long bytesPerSecond) throws IOException {
        this.bytesPerSecond = bytesPerSecond;
        start(() -> {
            while (!listener.isClosed()) {
                Socket client = listener.accept();
                sockets.add(client);
                Socket server = new Socket(InetAddress.getLoopbackAddress(), targetPort);
                sockets.add(server);
                start(() -> forward(client, server));
                start(() -> forward(server, client));
            }
        });
    }

    int port() {
        return listener.getLocalPort();
    }

    private void forward(Socket from, Socket to) throws IOException {
        to.setTcpNoDelay(true);
        byte[] buffer = new byte[16 * 1024];
        for (long total = 0; total < stallAfterBytes; ) {
            int count = from.getInputStream().read(buffer);
            if (count < 0) {
                to.shutdownOutput();
                return;
            }
            LockSupport.parkNanos(TimeUnit.SECONDS.toNanos(count) / bytesPerSecond);
            to.getOutputStream().write(buffer, 0, count);
            total += count;
        }
    }

    private interface SocketTask {
        void run() throws IOException;
    }

    private static void start(SocketTask task) {
        Thread thread =
                new Thread(() -> {
                    try {
                        task.run();
                    } catch (IOException e) {
                        // The proxy or the connection was closed.
                    }
                });
        thread.setDaemon(true);
        thread.start();
    }

    @Override
    public void close() throws IOException {
        listener.close();
        for (Socket socket : sockets) {
            socket.close();
        }
    }
}

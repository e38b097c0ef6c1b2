package io.flaredb.testfaults;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** A proxy between loopback ports that can throttle, stall and close connections. Thread-safe. */
public final class TcpProxy implements AutoCloseable {
    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final List<Socket> sockets = new CopyOnWriteArrayList<>();
    private final CompletableFuture<Integer> targetPort = new CompletableFuture<>();
    private final CompletableFuture<Void> resumed = new CompletableFuture<>();
    private volatile List<Socket> suspended = List.of();
    private volatile long bytesPerSecond = Long.MAX_VALUE;
    private volatile long stallAfterBytes = Long.MAX_VALUE;

    /** Listens on a free port. Connections wait until {@link #forwardTo} names the target. */
    public TcpProxy() throws IOException {
        start(() -> {
            while (!listener.isClosed()) {
                Socket client = listener.accept();
                sockets.add(client);
                Socket server = new Socket(InetAddress.getLoopbackAddress(), targetPort.join());
                sockets.add(server);
                start(() -> forward(client, server));
                start(() -> forward(server, client));
            }
        });
    }

    public TcpProxy forwardTo(int port) {
        targetPort.complete(port);
        return this;
    }

    /** Limits each direction of each connection to the given rate. */
    public TcpProxy throttle(long bytesPerSecond) {
        this.bytesPerSecond = bytesPerSecond;
        return this;
    }

    /** Stalls each direction of a connection permanently after this many bytes. */
    public void stallAfter(long bytes) {
        stallAfterBytes = bytes;
    }

    /** Closes the existing connections. New connections work. */
    public void disconnect() throws IOException {
        for (Socket socket : sockets) {
            socket.close();
        }
    }

    /** Holds back the data of the existing connections. New connections work. */
    public void suspendConnections() {
        suspended = List.copyOf(sockets);
    }

    /** Ends the suspension permanently. */
    public void resumeConnections() {
        resumed.complete(null);
    }

    public int port() {
        return listener.getLocalPort();
    }

    private void forward(Socket from, Socket to) throws IOException {
        try {
            copy(from, to);
        } catch (IOException reset) {
            from.close();
            to.close();
        }
    }

    private void copy(Socket from, Socket to) throws IOException {
        to.setTcpNoDelay(true);
        byte[] buffer = new byte[16 * 1024];
        for (long total = 0; total < stallAfterBytes; ) {
            int count = from.getInputStream().read(buffer);
            if (suspended.contains(from)) {
                resumed.join();
            }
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
        resumeConnections();
        listener.close();
        disconnect();
    }
}

package io.flaredb.pd.testing;

import io.flaredb.net.HostAndPort;
import java.io.ByteArrayOutputStream;
import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.function.IntSupplier;

/**
 * A TCP proxy for the connections from one member to another. It can delay each direction for any
 * length of time, and then delivers the delayed bytes. Thread-safe.
 */
final class MemberLink implements AutoCloseable {
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();

    private final ServerSocket listener;
    private final List<Pipe> pipes = new CopyOnWriteArrayList<>();
    private final List<Socket> targetSockets = new CopyOnWriteArrayList<>();
    private volatile boolean delaysRequests;
    private volatile boolean delaysResponses;

    /**
     * Starts the proxy.
     *
     * @param targetPort returns 0 while the target is stopped
     */
    MemberLink(IntSupplier targetPort) {
        try {
            listener = new ServerSocket(0, 50, LOOPBACK);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        Thread.ofVirtual().start(() -> accept(targetPort));
    }

    HostAndPort address() {
        return new HostAndPort(LOOPBACK.getHostAddress(), listener.getLocalPort());
    }

    void delayRequests() {
        delaysRequests = true;
    }

    void delayResponses() {
        delaysResponses = true;
    }

    boolean hasDelayedBytes() {
        return pipes.stream().anyMatch(Pipe::hasBacklog);
    }

    void resume() {
        delaysRequests = false;
        delaysResponses = false;
        pipes.forEach(Pipe::flush);
    }

    /** Closes the connections at the target. Its delayed responses can still be delivered. */
    void disconnectTarget() {
        targetSockets.forEach(MemberLink::closeQuietly);
    }

    private void accept(IntSupplier targetPort) {
        while (!listener.isClosed()) {
            try {
                connect(listener.accept(), targetPort.getAsInt());
            } catch (IOException e) {
                // The listener was closed, or the target is stopped.
            }
        }
    }

    private void connect(Socket source, int port) throws IOException {
        try {
            Socket target = new Socket(LOOPBACK, port);
            targetSockets.add(target);
            source.setTcpNoDelay(true);
            target.setTcpNoDelay(true);
            start(new Pipe(source, target, () -> delaysRequests));
            start(new Pipe(target, source, () -> delaysResponses));
        } catch (IOException e) {
            source.close();
            throw e;
        }
    }

    private void start(Pipe pipe) {
        pipes.add(pipe);
        Thread.ofVirtual().start(pipe::run);
    }

    @Override
    public void close() {
        closeQuietly(listener);
        pipes.forEach(pipe -> closeQuietly(pipe.to));
    }

    private static void closeQuietly(Closeable socket) {
        try {
            socket.close();
        } catch (IOException e) {
            // The socket is unusable in either case.
        }
    }

    /** One direction of a connection. */
    private static final class Pipe {
        private final Socket from;
        private final Socket to;
        private final BooleanSupplier isDelayed;
        private final ByteArrayOutputStream backlog = new ByteArrayOutputStream();
        private volatile boolean ended;

        Pipe(Socket from, Socket to, BooleanSupplier isDelayed) {
            this.from = from;
            this.to = to;
            this.isDelayed = isDelayed;
        }

        void run() {
            byte[] buffer = new byte[16 * 1024];
            try {
                for (int count; (count = from.getInputStream().read(buffer)) >= 0; ) {
                    synchronized (this) {
                        backlog.write(buffer, 0, count);
                        flush();
                    }
                }
            } catch (IOException e) {
                // A reset ends the connection like a regular close.
            }
            ended = true;
            flush();
        }

        synchronized boolean hasBacklog() {
            return backlog.size() > 0;
        }

        synchronized void flush() {
            if (isDelayed.getAsBoolean()) {
                return;
            }
            try {
                backlog.writeTo(to.getOutputStream());
            } catch (IOException e) {
                ended = true;
            }
            backlog.reset();
            if (ended) {
                closeQuietly(to);
            }
        }
    }
}

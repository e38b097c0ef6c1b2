package io.flaredb.compare.system;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;

/** Finds free loopback ports and waits for servers to listen on them. */
final class LoopbackPorts {
    // Below Linux's ephemeral range, where an outgoing connection could take the port before the
    // server binds it.
    private static final int FIRST = 10_240;
    private static final int LAST = 32_767;

    private static final long STARTUP_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(90);
    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(50);
    private static final int CONNECT_MILLIS = 1_000;

    private LoopbackPorts() {}

    /** Returns a port that is currently free. */
    static int free() {
        while (true) {
            int port = ThreadLocalRandom.current().nextInt(FIRST, LAST + 1);
            if (isFree(port)) {
                return port;
            }
        }
    }

    private static boolean isFree(int port) {
        try (ServerSocket socket = new ServerSocket()) {
            socket.bind(local(port));
            return true;
        } catch (IOException inUse) {
            return false;
        }
    }

    /** Returns {@code count} distinct ports that are currently free. */
    static List<Integer> free(int count) {
        return Stream.generate(LoopbackPorts::free).distinct().limit(count).toList();
    }

    static String address(int port) {
        return "127.0.0.1:" + port;
    }

    private static InetSocketAddress local(int port) {
        return new InetSocketAddress(InetAddress.getLoopbackAddress(), port);
    }

    /**
     * Waits until a process listens on the port.
     *
     * @throws IllegalStateException if the process exits first or does not listen within 90 s
     */
    static void awaitListening(int port, ProcessGroup.Child child) {
        long deadlineNanos = System.nanoTime() + STARTUP_TIMEOUT_NANOS;
        while (!listens(port)) {
            if (!child.process().isAlive()) {
                throw new IllegalStateException(
                        child.name() + " exited during startup:\n" + child.outputTail());
            }
            if (System.nanoTime() - deadlineNanos >= 0) {
                throw new IllegalStateException(
                        child.name() + " did not start listening in time:\n" + child.outputTail());
            }
            LockSupport.parkNanos(RETRY_NANOS);
        }
    }

    private static boolean listens(int port) {
        try (Socket socket = new Socket()) {
            socket.connect(local(port), CONNECT_MILLIS);
            return true;
        } catch (IOException notListening) {
            return false;
        }
    }
}

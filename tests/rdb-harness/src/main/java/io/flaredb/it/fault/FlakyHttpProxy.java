package io.flaredb.it.fault;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Forwards HTTP requests to a local port, with faults. The first attempt of each request gets the
 * status 503. The second attempt of a PUT is executed, but loses its response. Every response is
 * cut off after 1 MiB.
 */
public final class FlakyHttpProxy implements AutoCloseable {
    private static final Pattern LENGTH = Pattern.compile("(?i)content-length: (\\d+)");
    private static final String EXPECT = "Expect: 100-continue\r\n";
    private static final String BUSY =
            "HTTP/1.1 503 Slow Down\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";

    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final Map<String, Integer> attempts = new ConcurrentHashMap<>();
    private final int targetPort;

    public FlakyHttpProxy(int targetPort) throws IOException {
        this.targetPort = targetPort;
        Thread.ofPlatform().daemon().start(this::serve);
    }

    public String endpoint() {
        return "http://127.0.0.1:" + listener.getLocalPort();
    }

    private void serve() {
        while (!listener.isClosed()) {
            try (Socket client = listener.accept()) {
                forward(client.getInputStream(), client.getOutputStream());
            } catch (IOException e) {
                // The client has gone away, or the proxy is closed.
            }
        }
    }

    private void forward(InputStream in, OutputStream out) throws IOException {
        String head = readHead(in);
        if (head.contains(EXPECT)) {
            out.write("HTTP/1.1 100 Continue\r\n\r\n".getBytes(ISO_8859_1));
        }
        Matcher length = LENGTH.matcher(head);
        byte[] body = in.readNBytes(length.find() ? Integer.parseInt(length.group(1)) : 0);
        int attempt = attempts.merge(head.substring(0, head.indexOf('\r')), 1, Integer::sum);
        if (attempt == 1) {
            out.write(BUSY.getBytes(ISO_8859_1));
            return;
        }
        try (Socket server = new Socket(InetAddress.getLoopbackAddress(), targetPort)) {
            server.getOutputStream()
                    .write(
                            head.replace(EXPECT, "")
                                    .replaceFirst("(?i)Connection: keep-alive", "Connection: close")
                                    .getBytes(ISO_8859_1));
            server.getOutputStream().write(body);
            byte[] response = server.getInputStream().readNBytes(1 << 20);
            if (attempt > 2 || !head.startsWith("PUT")) {
                out.write(response);
            }
        }
    }

    private static String readHead(InputStream in) throws IOException {
        StringBuilder head = new StringBuilder();
        while (head.indexOf("\r\n\r\n") < 0) {
            int next = in.read();
            if (next < 0) {
                throw new EOFException();
            }
            head.append((char) next);
        }
        return head.toString();
    }

    @Override
    public void close() throws IOException {
        listener.close();
    }
}

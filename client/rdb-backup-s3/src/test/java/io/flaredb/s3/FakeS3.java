package io.flaredb.s3;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.flaredb.testcerts.TestCertificates.Identity;
import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import javax.net.ServerSocketFactory;

/**
 * An object store and a token service on the loopback interface. As a proxy, it serves plain
 * requests itself, and rejects tunnels. It uses sockets, because the JDK's HTTP server cannot
 * respond before it has accepted a request's body.
 */
final class FakeS3 implements AutoCloseable {
    record Request(String method, String target, Map<String, String> headers, String body) {
        String header(String name) {
            return headers.getOrDefault(name, "");
        }
    }

    enum Timing {
        BEFORE_BODY,
        AFTER_BODY,
        AFTER_STORING
    }

    private record Fault(Timing timing, int status, String code) {}

    private record Response(int status, String body) {}

    /** The objects by path, with one character for each byte. */
    final Map<String, String> objects = new ConcurrentHashMap<>();

    final List<Request> requests = new CopyOnWriteArrayList<>();
    private final Queue<Fault> faults = new ConcurrentLinkedQueue<>();
    private final ServerSocket listener;

    FakeS3() throws IOException {
        this(ServerSocketFactory.getDefault());
    }

    FakeS3(Identity tls) throws IOException {
        this(tls.load().sslContext().getServerSocketFactory());
    }

    private FakeS3(ServerSocketFactory sockets) throws IOException {
        listener = sockets.createServerSocket(0, 50, InetAddress.ofLiteral("127.0.0.1"));
        Thread.ofPlatform().daemon().start(this::accept);
    }

    int port() {
        return listener.getLocalPort();
    }

    String url() {
        return "http://127.0.0.1:" + port();
    }

    /** Queues an error for one request. Its message repeats the body of a request for a role. */
    FakeS3 fail(Timing timing, int status, String code) {
        faults.add(new Fault(timing, status, code));
        return this;
    }

    private void accept() {
        try {
            while (true) {
                Socket socket = listener.accept();
                Thread.ofPlatform().daemon().start(() -> serve(socket));
            }
        } catch (IOException _) {
            // The server is closed.
        }
    }

    private void serve(Socket socket) {
        try (socket) {
            OutputStream out = socket.getOutputStream();
            Response response = exchange(new BufferedInputStream(socket.getInputStream()), out);
            out.write(
                    "HTTP/1.1 %d Status\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s"
                            .formatted(response.status(), response.body().length(), response.body())
                            .getBytes(ISO_8859_1));
        } catch (IOException _) {
            // The client has disconnected, or has rejected the certificate.
        }
    }

    private Response exchange(InputStream in, OutputStream out) throws IOException {
        String[] start = readLine(in).split(" ");
        Map<String, String> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        for (String line = readLine(in); !line.isEmpty(); line = readLine(in)) {
            String[] header = line.split(":", 2);
            headers.put(header[0], header[1].strip());
        }
        Fault fault = faults.poll();
        if (fault != null && fault.timing() == Timing.BEFORE_BODY) {
            requests.add(new Request(start[0], start[1], headers, ""));
            return error(fault.status(), fault.code(), "");
        }
        if (headers.containsKey("Expect")) {
            out.write("HTTP/1.1 100 Continue\r\n\r\n".getBytes(ISO_8859_1));
        }
        byte[] body = in.readNBytes(Integer.parseInt(headers.getOrDefault("Content-Length", "0")));
        Request request = new Request(start[0], start[1], headers, new String(body, ISO_8859_1));
        requests.add(request);
        if (fault == null) {
            return execute(request);
        }
        if (fault.timing() == Timing.AFTER_STORING) {
            execute(request);
        }
        String echo = request.method().equals("POST") ? request.body().replace('&', ' ') : "";
        return error(fault.status(), fault.code(), echo);
    }

    private Response execute(Request request) {
        if (request.method().equals("CONNECT")) {
            return new Response(403, "");
        }
        String path = URI.create(request.target()).getPath();
        String existing = objects.get(path);
        return switch (request.method()) {
            case "POST" -> credentials(request);
            case "PUT" -> {
                if (existing != null && request.header("If-None-Match").equals("*")) {
                    yield error(412, "PreconditionFailed", "");
                }
                objects.put(path, request.body());
                yield new Response(200, "");
            }
            case "DELETE" -> {
                objects.remove(path);
                yield new Response(204, "");
            }
            default -> existing == null ? error(404, "NoSuchKey", "") : new Response(200, existing);
        };
    }

    /** The access key is the name of the role. */
    private static Response credentials(Request request) {
        String action = request.body().replaceAll(".*Action=(\\w+).*", "$1");
        String role = request.body().replaceAll(".*role%2F(\\w+).*", "$1");
        return new Response(
                200,
                """
                <%1$sResponse><%1$sResult><Credentials><AccessKeyId>%2$s</AccessKeyId>
                <SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>
                <Expiration>2999-01-01T00:00:00Z</Expiration></Credentials>
                <AssumedRoleUser><Arn>arn:aws:sts::1:assumed-role/%2$s/s</Arn></AssumedRoleUser>
                </%1$sResult></%1$sResponse>
                """
                        .formatted(action, role));
    }

    private static Response error(int status, String code, String echo) {
        String error =
                "<Error><Code>%s</Code><Message>no%s</Message></Error>".formatted(code, echo);
        return new Response(
                status, echo.isEmpty() ? error : "<ErrorResponse>" + error + "</ErrorResponse>");
    }

    private static String readLine(InputStream in) throws IOException {
        StringBuilder line = new StringBuilder();
        for (int next = in.read(); next != '\n'; next = in.read()) {
            if (next < 0) {
                throw new EOFException();
            }
            line.append((char) next);
        }
        return line.toString().strip();
    }

    @Override
    public void close() throws IOException {
        listener.close();
    }
}

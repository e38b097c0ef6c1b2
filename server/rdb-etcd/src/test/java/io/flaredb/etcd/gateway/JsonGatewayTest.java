package io.flaredb.etcd.gateway;

import static io.flaredb.etcd.EtcdRequests.delete;
import static io.flaredb.etcd.EtcdRequests.get;
import static io.flaredb.etcd.EtcdRequests.put;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.TestKeySpace;
import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.net.HostAndPort;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.connection.ConnectionLimits;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.runtime.HeapBudget;
import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.OptionalLong;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
class JsonGatewayTest {
    private static final int MAX_CLIENTS = 12;
    private static final Duration LONG = Duration.ofMinutes(5);
    private static final Duration SHORT = Duration.ofMillis(100);

    private final HttpClient http = HttpClient.newHttpClient();
    private volatile OptionalLong frozenNanos = OptionalLong.empty();
    private TestKeySpace space;

    @BeforeAll
    void start(@TempDir Path directory) {
        space =
                new TestKeySpace(
                        directory,
                        ServerEnvironment.DEFAULT
                                .withClock(
                                        new TimeSource(System::currentTimeMillis, this::nanoTime))
                                .withConnectionLimits(new ConnectionLimits(MAX_CLIENTS, 100)));
    }

    private long nanoTime() {
        return frozenNanos.orElseGet(System::nanoTime);
    }

    @AfterAll
    void stop() {
        http.shutdownNow();
        space.close();
    }

    @Test
    void usesTheConventionsOfGrpcGatewayOnThePortOfGrpc() throws Exception {
        long revision = space.kv().put(put("a", "b").build()).getHeader().getRevision();

        var response =
                post(
                        "/v3beta/kv/range",
                        "{\"key\":\"YQ\",\"sortOrder\":2,\"sort_target\":\"MOD\",\"limit\":5,\"new\":[1]}");

        assertThat(response.statusCode()).isEqualTo(200);
        assertThat(response.body())
                .endsWith(
                        "\"kvs\":[{\"key\":\"YQ==\",\"create_revision\":\"%d\",\"mod_revision\":\"%d\",\"version\":\"1\",\"value\":\"Yg==\"}],\"count\":\"1\"}"
                                .formatted(revision, revision));
    }

    @Test
    void errorHasTheGrpcCodeAndItsHttpStatus() throws Exception {
        var response = post("/v3/lease/revoke", "{\"ID\":404}");

        assertThat(response.statusCode()).isEqualTo(404);
        assertThat(response.body())
                .isEqualTo(
                        "{\"code\":5,\"message\":\"etcdserver: requested lease not found\",\"error\":\"etcdserver: requested lease not found\"}");
        assertThat(post("/v3/kv/range", "").body()).contains("etcdserver: key is not provided");
        assertThat(post("/v3/kv/other", "{}").statusCode()).isEqualTo(404);
        assertThat(post("/v3/cluster/member/add", "{}").statusCode()).isEqualTo(501);
    }

    @Test
    void streamHasALineForEachMessageOfTheBody() throws Exception {
        post("/v3/lease/grant", "{\"ID\":7,\"TTL\":600}");
        int count = 1_100; // more than the service requests at once

        List<String> lines =
                post("/v3/lease/keepalive", "{\"ID\":7} ".repeat(count)).body().lines().toList();

        assertThat(lines)
                .hasSize(count)
                .allMatch(line ->
                        line.startsWith("{\"result\":{\"header\":")
                                && line.endsWith("\"ID\":\"7\",\"TTL\":\"600\"}}"));
        assertThat(post("/v3/lease/keepalive", "{x").body())
                .startsWith("{\"error\":{")
                .contains("\"grpc_code\":3", "\"http_code\":400");
    }

    @Test
    void watchStreamsEventsUntilTheServerStops() throws Exception {
        Iterator<String> lines;
        try (EtcdServer server = space.serve(GatewayLimits.of(EtcdRequestLimits.DEFAULT))) {
            var request =
                    request(server.address(), "/v3/watch")
                            .POST(
                                    BodyPublishers.ofString(
                                            "{\"create_request\":{\"key\":\"dw==\"}}"));
            lines = http.send(request.build(), BodyHandlers.ofLines()).body().iterator();
            assertThat(lines.next()).endsWith("\"created\":true}}");

            space.kv().put(put("w", "x".repeat(1_000_000)).build());
            assertThat(lines.next()).contains("\"events\":[{\"kv\":{\"key\":\"dw==\"");
            space.kv().deleteRange(delete("w", "").build());
            assertThat(lines.next()).contains("\"type\":\"DELETE\"");
        }
        assertThat(lines.next()).startsWith("{\"error\":").contains("\"grpc_code\":14");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "[]",
                "{\"key\":",
                "{\"key\":\"*\"}",
                "{'key':'YQ=='}",
                "{\"a\":[b\",\"]}",
                "{\"a\":1;\"b\":2}"
            })
    void rejectsMalformedJson(String body) throws Exception {
        assertThat(post("/v3/kv/range", body).body())
                .contains("\"code\":3", "cannot decode the request");
    }

    @Test
    void rejectsAnUnknownEnumNameInsteadOfComparingSomethingElse() throws Exception {
        String txn = "{\"compare\":[{\"key\":\"YQ==\",%s}]}";

        assertThat(post("/v3/kv/txn", txn.formatted("\"result\":\"not_equal\"")).body())
                .contains("\"code\":3", "not_equal", "NOT_EQUAL");
        assertThat(post("/v3/kv/txn", txn.formatted("\"target\":\"MODIFIED\"")).body())
                .contains("\"code\":3", "MODIFIED");
        assertThat(post("/v3/kv/txn", txn.formatted("\"target\":2,\"result\":\"3\"")).body())
                .contains("header");
    }

    @Test
    void rejectsJsonThatWouldTakeTooMuchMemory() throws Exception {
        for (String value :
                List.of("[" + "0,".repeat(100_001) + "0]", "[".repeat(80) + "]".repeat(80))) {
            assertThat(post("/v3/kv/range", "{\"key\":\"YQ==\",\"x\":" + value + "}").body())
                    .contains("more than 100000 elements or 64 levels");
        }
    }

    @Test
    void rejectsNumbersThatWouldTakeLongToParse() throws Exception {
        String digits = "9".repeat(100);
        for (String number : List.of(digits, '"' + digits + '"', '[' + digits + ']', "1e999")) {
            String range = "{\"key\":\"YQ==\",\"minModRevision\":" + number + "}";
            assertThat(
                            post("/v3/kv/txn", "{\"success\":[{\"request_range\":" + range + "}]}")
                                    .body())
                    .contains("min_mod_revision has more than 32 characters");
        }
        assertThat(post("/v3/kv/range", "{\"key\":\"" + digits + "\"}").statusCode())
                .isEqualTo(200);
    }

    @Test
    void healthReportsAnAlarm() throws Exception {
        assertThat(fetch("/version").body())
                .isEqualTo(
                        "{\"etcdserver\":\"3.7.1\",\"etcdcluster\":\"3.7.0\",\"storage\":\"3.7.0\"}");
        post("/v3/maintenance/alarm", "{\"action\":\"ACTIVATE\",\"alarm\":\"NOSPACE\"}");
        try {
            assertThat(fetch("/health").statusCode()).isEqualTo(503);
            assertThat(fetch("/health?exclude=NOSPACE&serializable=true").statusCode())
                    .isEqualTo(200);
            assertThat(fetch("/readyz").statusCode()).isEqualTo(200);
        } finally {
            post("/v3/maintenance/alarm", "{\"action\":\"DEACTIVATE\",\"alarm\":\"NOSPACE\"}");
        }
        assertThat(fetch("/health").body()).isEqualTo("{\"health\":\"true\",\"reason\":\"\"}");
    }

    @Test
    void rejectsRequestsFromWebPages() throws Exception {
        var request =
                request(space.address(), "/v3/kv/put")
                        .header("Origin", "https://example.com")
                        .POST(BodyPublishers.ofString("{\"key\":\"d2Vi\"}"));

        assertThat(http.send(request.build(), BodyHandlers.discarding()).statusCode())
                .isEqualTo(403);
        assertThat(space.kv().range(get("web").build()).getCount()).isZero();
    }

    @Test
    void limitsEachBodyAndAllBodiesTogether() throws Exception {
        String padded = "{\"key\":\"YQ==\"}" + " ".repeat(10_000);
        assertThat(post("/v3/kv/range", padded.repeat(400)).body())
                .contains("request is too large");
        try (EtcdServer server = space.serve(new GatewayLimits(20_000, 15_000, LONG, LONG))) {
            HostAndPort address = server.address();
            frozenNanos = OptionalLong.of(System.nanoTime()); // the first body must not stall
            try (Socket ignored = awaitContinue(address, padded.length())) {
                assertThat(post(address, "/v3/kv/range", padded).statusCode()).isEqualTo(429);
            } finally {
                frozenNanos = OptionalLong.empty();
            }
            await().until(() -> post(address, "/v3/kv/range", padded).statusCode() == 200);
        }
    }

    @Test
    void unfinishedBodyYieldsToASmallerOne() throws Exception {
        String padded = "{\"key\":\"YQ==\"}" + " ".repeat(5_000);
        try (EtcdServer server = space.serve(new GatewayLimits(20_000, 15_000, LONG, LONG));
                Socket greedy = awaitContinue(server.address(), 14_001)) {
            greedy.getOutputStream().write(new byte[14_000]);

            assertThat(post(server.address(), "/v3/kv/range", padded).statusCode()).isEqualTo(200);
        }
    }

    @Test
    void closingTheConnectionCancelsItsCall() throws Exception {
        post("/v3/lease/grant", "{\"ID\":21,\"TTL\":600}");
        post("/v3/lease/grant", "{\"ID\":22,\"TTL\":600}");
        post("/v3/lock/lock", "{\"name\":\"bA==\",\"lease\":21}");
        String body = "{\"name\":\"bA==\",\"lease\":22}";

        try (Socket ignored =
                send(
                        space.address(),
                        head(body.length()).replace("kv/range", "lock/lock") + body)) {
            await().until(() -> space.kv().range(get("l/16").build()).getCount() == 1);
        }

        await().until(() -> space.kv().range(get("l/16").build()).getCount() == 0);
    }

    @Test
    void unreadResponseCountsAgainstTheBudget() throws Exception {
        for (int i = 0; i < 9; i++) {
            space.kv().put(put("big/" + i, "x".repeat(1_000_000)).build());
        }
        MemoryBudget budget = space.cluster().store().responseBudget();
        long reservedBytes = HeapBudget.UNSENT_RESPONSES.bytes() - 30_000;
        String body = "{\"key\":\"YmlnLw==\",\"range_end\":\"YmlnMA==\"}";
        var reserved = budget.newReservation("");
        reserved.add(reservedBytes);
        try {
            try (Socket ignored = send(space.address(), head(body.length()) + body)) {
                await().until(() -> !budget.hasCapacity(""));
            }
            await().until(() -> budget.hasCapacity(""));
        } finally {
            reserved.close();
        }
    }

    @Test
    void closesIdleAndStalledConnections() throws Exception {
        try (EtcdServer server = space.serve(new GatewayLimits(1_000, 1_000, SHORT, LONG));
                Socket idle = send(server.address(), "GET /version HTTP/1.1\r\n")) {
            assertThat(readAll(idle)).isEmpty();
        }
        try (EtcdServer server = space.serve(new GatewayLimits(1_000, 1_000, LONG, SHORT));
                Socket stalled = send(server.address(), head(10) + "{")) {
            assertThat(readAll(stalled)).isEmpty();
        }
    }

    @Test
    void pipelinedRequestIsNotExecuted() throws Exception {
        try (Socket socket = send(space.address(), (head(14) + "{\"key\":\"YQ==\"}").repeat(2))) {
            assertThat(readAll(socket))
                    .containsOnlyOnce("HTTP/1.1 200")
                    .contains("connection: close");
        }
    }

    @Test
    void connectionsCountAgainstTheLimitOfTheStore() throws Exception {
        List<Socket> sockets = new ArrayList<>();
        List<String> statuses = new ArrayList<>();
        try {
            for (int i = 0; i <= MAX_CLIENTS; i++) {
                sockets.add(send(space.address(), head(14) + "{\"key\":\"YQ==\"}"));
                statuses.add(new String(sockets.getLast().getInputStream().readNBytes(12), UTF_8));
            }
            assertThat(statuses).contains("HTTP/1.1 200", "HTTP/1.1 429");
        } finally {
            for (Socket socket : sockets) {
                socket.close();
            }
        }
        await().until(() -> {
            try (Socket socket = send(space.address(), head(0))) {
                return new String(socket.getInputStream().readNBytes(12), UTF_8).endsWith("400");
            }
        });
    }

    @Test
    void grpcAcceptsCompressedRequestsUpToTheSizeLimit() {
        var kv = space.kv().withCompression("gzip");

        kv.put(put("zip", "x".repeat(100_000)).build());

        assertThat(kv.range(get("zip").build()).getKvs(0).getValue()).hasSize(100_000);
        assertThatThrownBy(() -> kv.put(put("zip", "x".repeat(3_000_000)).build()))
                .hasMessageContaining("expands to more than 2097152 bytes");
    }

    private static String head(int contentLength) {
        return "POST /v3/kv/range HTTP/1.1\r\nContent-Length: " + contentLength + "\r\n\r\n";
    }

    private static Socket send(HostAndPort address, String text) throws IOException {
        Socket socket = new Socket(address.host(), address.port());
        socket.getOutputStream().write(text.getBytes(UTF_8));
        return socket;
    }

    /** Sends the headers of a request, and waits until the server has read them. */
    private static Socket awaitContinue(HostAndPort address, int contentLength) throws IOException {
        Socket socket =
                send(address, head(contentLength).strip() + "\r\nExpect: 100-continue\r\n\r\n");
        assertThat(new String(socket.getInputStream().readNBytes(12), UTF_8)).endsWith("100");
        return socket;
    }

    private static String readAll(Socket socket) throws IOException {
        return new String(socket.getInputStream().readAllBytes(), UTF_8);
    }

    private static HttpRequest.Builder request(HostAndPort address, String path) {
        return HttpRequest.newBuilder(URI.create("http://" + address + path));
    }

    private HttpResponse<String> fetch(String path) throws Exception {
        return http.send(request(space.address(), path).build(), BodyHandlers.ofString());
    }

    private HttpResponse<String> post(String path, String body) throws Exception {
        return post(space.address(), path, body);
    }

    private HttpResponse<String> post(HostAndPort address, String path, String body)
            throws Exception {
        return http.send(
                request(address, path).POST(BodyPublishers.ofString(body)).build(),
                BodyHandlers.ofString());
    }
}

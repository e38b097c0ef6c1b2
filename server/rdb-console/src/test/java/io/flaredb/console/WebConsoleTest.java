package io.flaredb.console;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.FlareDb;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.http.HttpCall;
import io.flaredb.rpc.http.HttpReply;
import io.flaredb.rpc.http.HttpRoute;
import io.flaredb.rpc.monitor.ServerStatus;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class WebConsoleTest {
    private static final InetSocketAddress LOCAL = new InetSocketAddress("192.0.2.7", 20_180);

    @TempDir Path directory;
    private final WebConsole console =
            new WebConsole(ServerEnvironment.DEFAULT, Set.of("db.example"), 1);

    @AfterEach
    void close() {
        console.close();
    }

    @ParameterizedTest
    @CsvSource({
        "localhost:9, 200",
        "[::1]:9, 200",
        "192.0.2.7:20180, 200",
        "DB.example, 200",
        "evil.example:20180, 403",
        "localhost.evil.example, 403",
        "192.0.2.8, 403",
        "'localhost,evil.example', 403",
        "localhost:x, 403",
        "'', 403"
    })
    void acceptsOnlyItsOwnHosts(String host, int status) {
        start();
        for (String path : List.of("/", "/assets/app.js", "/api/session")) {
            assertThat(send(path, "{}", Map.of("host", host)).join().status())
                    .as(path)
                    .isEqualTo(status);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "origin, http://localhost:20180, 200",
        "origin, http://localhost:8080, 403",
        "origin, http://evil.example, 403",
        "origin, null, 403",
        "sec-fetch-site, same-origin, 200",
        "sec-fetch-site, same-site, 403",
        "sec-fetch-site, cross-site, 403",
        "content-type, text/plain; application/json, 415"
    })
    void rejectsRequestsFromOtherOrigins(String header, String value, int status) {
        start();
        assertThat(send("/api/session", "{}", Map.of(header, value)).join().status())
                .isEqualTo(status);
    }

    @ParameterizedTest
    @CsvSource({"document, 200", "iframe, 403"})
    void anotherSiteMayLinkToTheConsoleButNotEmbedIt(String destination, int status) {
        assertThat(
                        send(
                                        "/",
                                        "",
                                        Map.of(
                                                "sec-fetch-site",
                                                "cross-site",
                                                "sec-fetch-dest",
                                                destination))
                                .join()
                                .status())
                .isEqualTo(status);
    }

    @Test
    void servesEveryFileThatAScriptImports() {
        var imports = Pattern.compile("from \"\\./(.*)\";");
        assertThat(
                        StaticFiles.paths().stream()
                                .flatMap(path ->
                                        imports.matcher(StaticFiles.get(path).body()).results())
                                .map(match -> "/assets/" + match.group(1)))
                .isNotEmpty()
                .isSubsetOf(StaticFiles.paths());
    }

    @Test
    void isUnavailableBeforeItStartsAndAfterItCloses() {
        assertThat(call("keys", "{}")).startsWith("503 ").contains("flaredb init");
        start();
        console.close();
        assertThat(call("keys", "{}")).startsWith("503 ");
    }

    @Test
    void showsOnlyItsOwnNodeBeforeItStarts() {
        console.statuses().add(() -> new ServerStatus("self:1", List.of(), Optional.empty()));
        assertThat(call("overview", "{}"))
                .startsWith("200 {'starting':true,'node':{'address':'self:1'")
                .contains("heapUsedBytes")
                .doesNotContain("'cluster'");
        assertThat(call("regions", "{}")).startsWith("503 ");
        console.close();
        assertThat(call("overview", "{}")).startsWith("503 ");
    }

    @Test
    void aStaleEditReturnsTheCurrentValueAndChangesNothing() {
        start();
        assertThat(call("put", "{'key':'/w==','version':'0','value':'YQ==','ttlSeconds':900}"))
                .isEqualTo("200 {'conflict':false,'version':'1'}");
        String conflict =
                "200 {'conflict':true,'version':'1','value':{'start':'YQ==','sizeBytes':1}}";
        assertThat(call("put", "{'key':'/w==','version':'0','value':''}")).isEqualTo(conflict);
        assertThat(call("delete", "{'key':'/w==','version':'18446744073709551615'}"))
                .isEqualTo(conflict);
    }

    @Test
    void anEditKeepsTheTtlUnlessItRemovesIt() {
        start();
        call("put", "{'key':'aw==','version':'0','value':'','ttlSeconds':900}");
        call("put", "{'key':'aw==','version':'1','value':''}");
        assertThat(call("get", "{'key':'aw=='}")).contains("'version':'2'", "'ttl'");
        call("put", "{'key':'aw==','version':'2','value':'','ttlSeconds':0}");
        assertThat(call("get", "{'key':'aw=='}")).contains("'version':'3'").doesNotContain("'ttl'");
    }

    @Test
    void namesAnInvalidField() {
        start();
        assertThat(call("get", "[")).isEqualTo("400 the request body must be a JSON object");
        assertThat(call("get", "{'key':'!'}")).isEqualTo("400 key is '!'; it must be Base64");
        assertThat(call("delete", "{'key':'aw=='}")).startsWith("400 version is required");
        assertThat(call("put", "{'key':'aw==','version':0,'value':'','ttlSeconds':-1}"))
                .startsWith("400 ttlSeconds is -1; it must be between 0 and");
        assertThat(call("lease_search", "{'id':'-1'}"))
                .isEqualTo("400 id is '-1'; it must be 1 to 32 hexadecimal digits");
        assertThat(call("lease_states", "{'ids':[{}]}")).startsWith("400 ids is required");
    }

    @Test
    void rejectsRequestsBeyondTheLimitButStillServesCachedViews() {
        var client = new CompletableFuture<FlareDb>();
        console.start(_ -> client.join());
        var first = send("/api/keys", "{}", Map.of());
        assertThat(call("keys", "{}")).startsWith("429 ");
        String session = call("session", "{}");
        client.complete(FlareDb.openEmbedded(directory));
        assertThat(session).startsWith("200 ");
        assertThat(first.join().status()).isEqualTo(200);
        assertThat(call("keys", "{}")).startsWith("200 ");
    }

    private void start() {
        console.start(_ -> FlareDb.openEmbedded(directory));
    }

    /** Uses single quotes in the request and in the response. */
    private String call(String operation, String body) {
        HttpReply reply = send("/api/" + operation, body.replace('\'', '"'), Map.of()).join();
        return reply.status() + " " + reply.body().strip().replace('"', '\'');
    }

    private CompletableFuture<HttpReply> send(
            String path, String body, Map<String, String> overrides) {
        var headers =
                new HashMap<>(
                        Map.of("host", "localhost:20180", "content-type", "application/json"));
        headers.putAll(overrides);
        HttpRoute route = Objects.requireNonNull(console.routes().get(path));
        return route.handler()
                .apply(
                        new HttpCall(
                                route.methods().getFirst(),
                                path,
                                headers,
                                body,
                                LOCAL,
                                LOCAL,
                                List.of()));
    }
}

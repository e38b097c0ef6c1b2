package io.flaredb.it.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonElement;
import com.google.gson.JsonParser;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** A real Prometheus, which stores its data next to its configuration. */
public final class PrometheusServer implements AutoCloseable {
    private final String address = PortAllocator.address();
    private final FlareProcess process;

    public PrometheusServer(Path config) {
        process =
                FlareProcess.start(
                        List.of(
                                "prometheus",
                                "--config.file=" + config,
                                "--storage.tsdb.path=" + config.resolveSibling("tsdb"),
                                "--web.listen-address=" + address),
                        Map.of());
    }

    public void awaitValue(String expression, String expected) {
        await(expression)
                .atMost(FlareProcess.DEADLINE)
                .ignoreExceptionsInstanceOf(IOException.class)
                .failFast(() -> assertThat(process.isAlive()).as(process.stderr()).isTrue())
                .untilAsserted(() ->
                        assertThat(
                                        query(expression).stream()
                                                .map(sample ->
                                                        sample.getAsJsonObject()
                                                                .getAsJsonArray("value")
                                                                .get(1)
                                                                .getAsString()))
                                .containsExactly(expected));
    }

    /** Returns the samples of an instant query, and throws if Prometheus rejects it. */
    public List<JsonElement> query(String expression) throws IOException {
        return JsonParser.parseString(
                        get(
                                "/api/v1/query?query="
                                        + URLEncoder.encode(expression, StandardCharsets.UTF_8)))
                .getAsJsonObject()
                .getAsJsonObject("data")
                .getAsJsonArray("result")
                .asList();
    }

    public String get(String path) throws IOException {
        try (InputStream body = URI.create("http://" + address + path).toURL().openStream()) {
            return new String(body.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    @Override
    public void close() {
        process.close();
    }
}

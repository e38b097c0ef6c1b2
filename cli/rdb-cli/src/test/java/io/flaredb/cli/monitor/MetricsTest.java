package io.flaredb.cli.monitor;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.RawGetRequest;
import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.testcerts.TestCertificates;
import io.grpc.CallOptions;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import javax.net.ssl.HttpsURLConnection;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Checks the metrics of a running process with TLS against the alert rules, the dashboard and the
 * reference.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Execution(ExecutionMode.SAME_THREAD)
@SuppressWarnings("NullAway.Init")
class MetricsTest {
    private static final Path ROOT = Path.of("../..");
    private static final Pattern SELECTOR = Pattern.compile("(flaredb_\\w+)(?:\\{([^}]*)})?");
    private static final Pattern MATCHER = Pattern.compile("(\\w+)(=~?)\"([^\"]*)\"");
    private static final Set<String> TARGET_LABELS = Set.of("job", "instance");

    private TestCertificates certificates;
    private TestCertificates.Identity root;
    private InProcessDaemon dev;
    private String metrics;

    @BeforeAll
    void startAndScrape(@TempDir Path directory) throws Exception {
        certificates = new TestCertificates(directory.resolve("certs"));
        root = certificates.client("root");
        List<String> arguments =
                new ArrayList<>(
                        List.of(
                                "dev",
                                "--data-dir=" + directory.resolve("data"),
                                "--pd-addr=127.0.0.1:0",
                                "--addr=127.0.0.1:0",
                                "--http-addr=127.0.0.1:0"));
        arguments.addAll(certificates.node().flags());
        dev = InProcessDaemon.start(arguments.toArray(String[]::new));
        run("raw put key value");
        takeTimestamps();
        callWithoutTheClient();
        System.gc(); // the JVM reports its pauses only after the first one
        metrics =
                await().atMost(InProcessDaemon.DEADLINE)
                        .until(
                                () -> get("/metrics", root.load(), null),
                                text ->
                                        text.contains("flaredb_jvm_gc_pause_seconds_sum")
                                                && text.contains(
                                                        "flaredb_forwarded_request_duration_seconds_count")
                                                && text.contains("grpc_method=\"StoreHeartbeat\"")
                                                && text.contains(
                                                        "flaredb_cluster_regions{health=\"healthy\"} 1.0"));
    }

    /** Sends exactly one request. The client would repeat a slow one. */
    private void takeTimestamps() {
        ManagedChannel channel =
                Grpc.newChannelBuilder(dev.ready("pd"), root.channelCredentials()).build();
        try {
            var _ =
                    PlacementDriverGrpc.newBlockingStub(channel)
                            .getTso(GetTsoRequest.newBuilder().setCount(5).build());
        } finally {
            channel.shutdownNow();
        }
    }

    /** Sends a request that the store forwards, and one for a method that does not exist. */
    private void callWithoutTheClient() {
        ManagedChannel channel =
                Grpc.newChannelBuilder(dev.ready("store"), root.channelCredentials()).build();
        try {
            RawGetRequest request =
                    RawGetRequest.newBuilder().setKey(ByteString.copyFromUtf8("key")).build();
            var _ = FlareKvGrpc.newBlockingStub(channel).rawGet(request);
            var invented =
                    FlareKvGrpc.getRawGetMethod().toBuilder()
                            .setFullMethodName(FlareKvGrpc.SERVICE_NAME + "/Invented")
                            .build();
            assertThatThrownBy(() ->
                            ClientCalls.blockingUnaryCall(
                                    channel, invented, CallOptions.DEFAULT, request))
                    .isInstanceOf(StatusRuntimeException.class);
        } finally {
            channel.shutdownNow();
        }
    }

    @AfterAll
    void stop() throws Exception {
        dev.close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"alerts.yml", "grafana-dashboard.json"})
    void everySeriesThatTheMonitoringFilesUseExists(String file) throws IOException {
        String text =
                Files.readString(ROOT.resolve("deploy/monitoring").resolve(file))
                        .replace("\\\"", "\"");
        List<MatchResult> selectors = SELECTOR.matcher(text).results().toList();

        assertThat(selectors).hasSizeGreaterThan(20);
        assertThat(selectors.stream().filter(selector -> !exists(selector)).map(MatchResult::group))
                .isEmpty();
    }

    private boolean exists(MatchResult selector) {
        List<MatchResult> matchers =
                MATCHER.matcher(Objects.requireNonNullElse(selector.group(2), ""))
                        .results()
                        .filter(matcher -> !TARGET_LABELS.contains(matcher.group(1)))
                        .toList();
        return metrics.lines()
                .anyMatch(line ->
                        line.split("[{ ]")[0].equals(selector.group(1))
                                && matchers.stream()
                                        .allMatch(
                                                matcher -> line.contains(expectedLabel(matcher))));
    }

    /** The test does not provoke every result, so it checks only that this label exists. */
    private static String expectedLabel(MatchResult matcher) {
        return matcher.group(1).equals("result") ? "result=" : matcher.group();
    }

    @Test
    void everyMetricHasThePrefixAndADescriptionAndIsInTheReference() throws IOException {
        String reference = Files.readString(ROOT.resolve("docs/reference/metrics.md"));
        List<String> names =
                metrics.lines()
                        .filter(line -> line.startsWith("# TYPE "))
                        .map(line -> line.split(" ")[2])
                        .toList();

        assertThat(names)
                .isNotEmpty()
                .allSatisfy(name -> {
                    assertThat(name).startsWith("flaredb_");
                    assertThat(metrics)
                            .as("the description of " + name)
                            .containsPattern("# HELP " + name + " \\S");
                });
        assertThat(
                        names.stream()
                                .filter(name ->
                                        !name.matches(
                                                "flaredb_(jvm|process|system)_.*|.*_seconds_max")))
                .filteredOn(name -> !reference.contains("`" + name + "`"))
                .isEmpty();
    }

    @Test
    void countsRequestsCallsAndTimestamps() {
        assertThat(metrics.lines())
                .contains(
                        "flaredb_forwarded_request_duration_seconds_count{operation=\"RawGet\",result=\"ok\"} 1",
                        "flaredb_tso_timestamps_total 5.0",
                        "flaredb_rejections_total{reason=\"write_memory\"} 0.0",
                        "flaredb_cluster_stores{state=\"up\"} 1.0",
                        "flaredb_raft_leaders{component=\"pd\"} 1.0",
                        "flaredb_raft_leaders{component=\"store\"} 1.0");
        assertThat(metrics)
                .contains(
                        "flaredb_request_duration_seconds_bucket{operation=\"RawPut\",result=\"ok\",le=\"0.001\"}")
                .contains("flaredb_rpc_duration_seconds_count{grpc_method=\"StoreHeartbeat\"")
                .doesNotContain("Invented", "NaN");
    }

    @Test
    void probesNeedNoCredentialsButMetricsNeedAUser() throws Exception {
        TlsFiles anonymous = TlsFiles.load(certificates.ca());
        run("user create prometheus");
        String token = run("user token create prometheus").strip();

        assertThat(get("/livez", anonymous, null)).startsWith("200");
        assertThat(get("/readyz", anonymous, null)).startsWith("200");
        assertThat(get("/metrics", anonymous, null))
                .startsWith("401 the caller has no credentials");
        assertThat(get("/metrics", anonymous, token)).startsWith("200");
        assertThat(get("/metrics", certificates.client("prometheus").load(), null))
                .startsWith("200");
        assertThat(get("/metrics", certificates.client("stranger").load(), null)).startsWith("401");
        assertThat(get("/metrics", root.load(), token + "x")).startsWith("401");
        assertThatThrownBy(
                        () -> get("/metrics", certificates.foreign().client("root").load(), null))
                .isInstanceOf(IOException.class);
        assertThatThrownBy(() -> HttpProbe.get(dev.ready("http"), "/metrics"))
                .isInstanceOf(IOException.class);

        run("user delete prometheus");
        assertThat(get("/metrics", anonymous, token)).startsWith("401");
        assertThat(get("/metrics", root.load(), null))
                .containsPattern("flaredb_auth_denials_total\\{reason=\"unauthenticated\"} [1-9]");
    }

    private String run(String command) {
        CliRun run =
                CliRun.words(
                        command + " --endpoints " + dev.ready("pd"),
                        root.flags().toArray(String[]::new));
        assertThat(run.exitCode()).as(run.err()).isZero();
        return run.out();
    }

    private String get(String path, TlsFiles tls, @Nullable String token) throws IOException {
        var connection =
                (HttpsURLConnection)
                        URI.create("https://" + dev.ready("http") + path).toURL().openConnection();
        connection.setSSLSocketFactory(tls.sslContext().getSocketFactory());
        if (token != null) {
            connection.setRequestProperty("Authorization", "Bearer " + token);
        }
        return HttpProbe.get(connection);
    }
}

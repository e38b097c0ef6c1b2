package io.flaredb.cli.monitor;

import static io.flaredb.cli.monitor.HttpProbe.get;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.cli.daemon.HttpOptions;
import io.flaredb.node.monitor.MonitoringServer;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;

class HttpPortTest {
    @TempDir Path directory;

    @Test
    void aNodeIsLiveBeforeInitAndSaysWhyItIsNotReady() throws Exception {
        String http = PortAllocator.address();
        String address = PortAllocator.address();
        try (InProcessDaemon node =
                InProcessDaemon.launch(
                        "node",
                        "--data-dir=" + directory,
                        "--addr=" + address,
                        "--join=" + address,
                        "--http-addr=" + http)) {
            await().atMost(InProcessDaemon.DEADLINE)
                    .ignoreExceptions()
                    .untilAsserted(() ->
                            assertThat(get(http, "/readyz"))
                                    .startsWith("503 not ready: ")
                                    .contains("flaredb init"));
            assertThat(get(http, "/livez")).isEqualTo("200 ok\n");
            assertThat(get(http, "/metrics")).contains("\nflaredb_jvm_memory_used_bytes{");

            CliRun.words("init --replicas 1 --pd-members 1 --endpoints", address);
            node.awaitReady();

            assertThat(node.ready("http")).isEqualTo(http);
            assertThat(get(http, "/readyz")).isEqualTo("200 ok\n");
        }
        assertThatThrownBy(() -> get(http, "/livez")).isInstanceOf(IOException.class);
    }

    @Test
    void theDefaultPortMovesButAnExplicitPortDoesNot() {
        try (MonitoringServer first = start();
                MonitoringServer second = start()) {
            assertThat(first.address().port()).isBetween(20_180, 20_279);
            assertThat(second.address().port())
                    .isBetween(20_180, 20_279)
                    .isNotEqualTo(first.address().port());
            assertThatThrownBy(() -> start("--http-addr=" + first.address()))
                    .hasMessage(
                            "cannot listen on %s: the address is already in use; choose another --http-addr",
                            first.address());
        }
    }

    @Test
    void readinessFollowsTheLifecycleAndTheChecks() throws Exception {
        try (MonitoringServer server = start("--http-addr=127.0.0.1:0")) {
            String http = server.address().toString();
            assertThat(get(http, "/readyz")).isEqualTo("503 not ready: the process is starting\n");
            server.markRunning();
            assertThat(get(http, "/readyz")).isEqualTo("200 ok\n");
            server.environment().readiness().add(() -> List.of("a", "b"));
            assertThat(get(http, "/readyz")).isEqualTo("503 not ready: a\nnot ready: b\n");
            server.markStopping();
            assertThat(get(http, "/readyz")).isEqualTo("503 not ready: the process is stopping\n");
            assertThat(get(http, "/livez")).isEqualTo("200 ok\n");
        }
    }

    @Test
    void theConsoleCanBeDisabled() throws Exception {
        try (MonitoringServer with = start("--http-addr=127.0.0.1:0");
                MonitoringServer without = start("--http-addr=127.0.0.1:0", "--no-console")) {
            assertThat(get(with.address().toString(), "/")).startsWith("200 <!doctype html>");
            assertThat(get(without.address().toString(), "/")).startsWith("404 ");
        }
    }

    @Test
    void aConsoleHostHasNoPort() {
        assertThatThrownBy(() -> options("--console-hosts=a,b:80"))
                .hasMessageContainingAll("--console-hosts", "b:80");
    }

    @Test
    void childProcessesCountUp() {
        assertThat(options("--http-addr=localhost:9000").argument(2))
                .isEqualTo("--http-addr=localhost:9002");
        assertThat(options("--http-addr=localhost:0").argument(2))
                .isEqualTo("--http-addr=localhost:0");
        assertThat(options(options().argument(2)).address()).hasToString("127.0.0.1:20182");
        assertThat(options(options("--http-addr=off").argument(2)).address()).isNull();
        assertThatThrownBy(() -> options("--http-addr=localhost:65535").argument(1))
                .hasMessageContaining("leaves no port for node 2");
    }

    private static MonitoringServer start(String... arguments) {
        return Objects.requireNonNull(
                options(arguments).start(ServerEnvironment.DEFAULT, List.of()));
    }

    private static HttpOptions options(String... arguments) {
        return CommandLine.populateCommand(new Host(), arguments).http;
    }

    static final class Host {
        @CommandLine.Mixin HttpOptions http = new HttpOptions();
    }
}

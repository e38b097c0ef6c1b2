package io.flaredb.it.commands;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.recipe.Election;
import io.flaredb.client.recipe.Registration;
import io.flaredb.client.typed.Codec;
import io.flaredb.client.typed.TypedKv;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import io.flaredb.testlog.PortAllocator;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

/** Runs the programs in {@code examples/} by their documented commands against flaredb dev. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class ExamplesIT {
    private static final Pattern TOKEN = Pattern.compile("with token (\\d+)");

    private final HttpClient http =
            HttpClient.newBuilder().proxy(HttpClient.Builder.NO_PROXY).build();
    private FlareProcess dev;
    private String endpoint;
    private FlareDb db;

    @BeforeAll
    void startCluster(@TempDir Path directory) {
        dev =
                FlareProcess.flaredb(
                        "dev",
                        "--data-dir=" + directory,
                        "--pd-addr=127.0.0.1:0",
                        "--addr=127.0.0.1:0");
        endpoint = dev.awaitReady().after("pd");
        db =
                FlareDb.connect(
                        endpoint, FlareDbOptions.defaults().withTimeout(FlareProcess.DEADLINE));
    }

    @AfterAll
    void stopCluster() {
        http.close();
        db.close();
        dev.kill();
    }

    @Test
    void aDeposedLeaderCampaignsAgainAndResignsOnShutdown() {
        Bytes key = Bytes.utf8("examples/election/leader");
        Election election = db.recipes().election(key);
        try (FlareProcess example = run("election", "ada")) {
            long token = awaitToken(example, 0);
            eventually()
                    .until(() ->
                            db.typed("examples/job/", Codec.STRING).get("last-run").isPresent());

            db.cas().delete(key, token);
            awaitOutput(example, "ada lost the leadership");
            awaitToken(example, token);

            assertThat(example.terminate().stderr()).doesNotContain("\tat ");
            assertThat(election.leader()).isEmpty();
        }
    }

    @Test
    void registryFollowsInstancesAndSettingsAndSurvivesAnInvalidSetting() {
        TypedKv<String> services = db.typed("examples/services/", Codec.STRING);
        TypedKv<String> config = db.typed("examples/config/", Codec.STRING);
        try (FlareProcess example = run("registry", "a:1")) {
            awaitOutput(example, "rate limit 100, instances [http://a:1]");
            try (Registration other = services.register("b:1", "http://b:1")) {
                config.put("rate-limit", "250");
                awaitOutput(example, "rate limit 250, instances [http://a:1, http://b:1]");
                config.put("rate-limit", "many");
                awaitOutput(example, "keeping the rate limit");
            }
            eventually()
                    .untilAsserted(() ->
                            assertThat(example.stdout())
                                    .endsWith("rate limit 250, instances [http://a:1]"));

            example.terminate();
            assertThat(services.count()).isZero();
        }
    }

    @Test
    void bankTransfersKeepTheTotal() {
        ProcessResult result = run("bank").awaitExit();

        assertThat(result.exitCode()).as(result.stderr()).isZero();
        assertThat(result.stdout()).containsPattern("after: .*, total 400");
        assertThat(db.typed("examples/bank/receipts/", Codec.STRING).count()).isEqualTo(100);
    }

    @Test
    void ordersWithinTheRateLimitAreShippedOnce() {
        ProcessResult result = run("orders").awaitExit();

        assertThat(result.stdout().lines())
                .as(result.stderr())
                .containsExactly("ada: 25 ordered, 10 shipped", "grace: 4 ordered, 4 shipped");
        assertThat(db.typed("examples/queue/", Codec.STRING).count()).isZero();
    }

    @Test
    void explainsAnUnreachableCluster() {
        String unused = PortAllocator.address();
        ProcessResult result = run(unused, 1, "election").awaitExit();

        assertThat(result.exitCode()).isEqualTo(1);
        assertThat(result.stderr()).contains(unused, "bin/flaredb dev").doesNotContain("\tat ");
    }

    @Test
    @Tag("full")
    void springBootLockPassesToTheSecondProcessWhenTheFirstIsKilled() throws Exception {
        String firstAddress = PortAllocator.address();
        String secondAddress = PortAllocator.address();
        Bytes lock = Bytes.utf8("examples/locks/report");
        try (FlareProcess first = springBoot(firstAddress)) {
            long firstToken = awaitToken(first, 0);
            try (FlareProcess second = springBoot(secondAddress)) {
                assertThat(request("POST", firstAddress, "/visits")).isEqualTo("visit 1");
                awaitOutput(second, "waiting for the lock");
                eventually().until(() -> db.cas().count(KeyRange.startingWith(lock)) == 2);
                assertThat(second.stdout()).doesNotContain("acquired");

                first.kill();

                assertThat(request("POST", secondAddress, "/visits")).isEqualTo("visit 2");
                assertThat(request("GET", secondAddress, "/actuator/health/flaredb"))
                        .contains("\"status\":\"UP\"");
                assertThat(request("GET", secondAddress, "/actuator/metrics"))
                        .contains("flaredb.client.");
                String report = "visits: 2, written with token " + awaitToken(second, firstToken);
                eventually().until(() -> request("GET", secondAddress, "/report"), report::equals);

                second.terminate();
                assertThat(db.cas().get(lock)).isEmpty();
            }
        }
    }

    /** The script replaces itself with {@code java -jar}, so signals reach the application. */
    private FlareProcess springBoot(String address) {
        return run("spring-boot", "--server.port=" + address.split(":")[1], "--flaredb.timeout=1m");
    }

    /** On a busy machine, a starting JVM can exceed the default timeout. */
    private FlareProcess run(String... arguments) {
        return run(endpoint, 60, arguments);
    }

    private static FlareProcess run(String endpoints, int timeoutSeconds, String... arguments) {
        List<String> command = new ArrayList<>(List.of(arguments));
        command.addFirst(Installation.root().resolve("examples/run").toString());
        return FlareProcess.start(
                command,
                Map.of(
                        "FLAREDB_ENDPOINTS",
                        endpoints,
                        "FLAREDB_CLI_JAVA_OPTS",
                        "-Dtimeout-seconds=" + timeoutSeconds));
    }

    private String request(String method, String address, String path) throws Exception {
        HttpRequest request =
                HttpRequest.newBuilder(URI.create("http://" + address + path))
                        .method(method, HttpRequest.BodyPublishers.noBody())
                        .timeout(FlareProcess.DEADLINE)
                        .build();
        return http.send(request, HttpResponse.BodyHandlers.ofString()).body().strip();
    }

    /** Waits until the process prints a fencing token above {@code previous}, and returns it. */
    private static long awaitToken(FlareProcess process, long previous) {
        eventually().until(() -> highestToken(process) > previous || !process.isAlive());
        assertThat(highestToken(process)).as("%s", process).isGreaterThan(previous);
        return highestToken(process);
    }

    private static long highestToken(FlareProcess process) {
        return TOKEN.matcher(process.stdout())
                .results()
                .mapToLong(match -> Long.parseLong(match.group(1)))
                .max()
                .orElse(0);
    }

    private static void awaitOutput(FlareProcess process, String text) {
        eventually().until(() -> process.stdout().contains(text) || !process.isAlive());
        assertThat(process.stdout()).as("%s", process).contains(text);
    }

    private static ConditionFactory eventually() {
        return await().atMost(FlareProcess.DEADLINE);
    }
}

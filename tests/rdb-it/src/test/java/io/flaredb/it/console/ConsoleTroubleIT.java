package io.flaredb.it.console;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.auth.IssuedToken;
import io.flaredb.client.auth.Permission;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testlog.PortAllocator;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Opens the console of three nodes that are overloaded or have no quorum. The guide's screenshots
 * come from here.
 */
@Tag("full")
class ConsoleTroubleIT {
    private static final String HTTP = "FLAREDB_HTTP_ADDR";
    private static final String ETCD = "FLAREDB_ETCD_ADDR";
    private static final String REGIONS = "--initial-regions=app/m,secret/";
    private static final String CLUSTER_ERRORS = "[aria-label='Errors per second']";
    private static final String NODE_REQUESTS = "[aria-label='Local requests per second']";
    private static final String REPLICA_STATES = "[aria-label='Local replicas'] .badge";
    private static final String PEER_STATES = "[aria-label='Other nodes'] .badge";

    private final Browser browser = new Browser();

    @TempDir Path directory;

    @AfterEach
    void hasNoScriptErrors() {
        try (browser) {
            assertThat(browser.errors()).isEmpty();
        }
    }

    @Test
    void chartsTheRequestsThatEachApiRejects() throws IOException {
        try (NodeCluster cluster = cluster().init(REGIONS)) {
            browser.setSize(1280, 872);
            browser.open("http://" + address(cluster.node(0), HTTP));
            browser.awaitText("The cluster is healthy");
            try (var ignored = Load.ofEtcd(cluster.node(1), 4_000, Duration.ofSeconds(1))) {
                browser.awaitPattern("[aria-label=Load] tbody", rejectsAt(cluster.node(1)));
            }
            try (var ignored = Load.ofUnaryCalls(cluster.node(2), 4_000, Duration.ofSeconds(1))) {
                browser.awaitPattern("[aria-label=Load] tbody", rejectsAt(cluster.node(2)));
                browser.awaitPolls(10);
                browser.awaitText("The cluster is rejecting requests");
                browser.awaitPattern(CLUSTER_ERRORS, "Rejected\\s*[1-9]");
                browser.awaitPattern(CLUSTER_ERRORS, "admission_queue\\s*[1-9]");
                browser.awaitText("The most frequent reason is admission_queue.");
                browser.screenshot("overload");
            }
        }
    }

    /** Matches the node's row if its last column, the rejected requests, is not 0. */
    private static String rejectsAt(Node node) {
        return "(?m)^" + Pattern.quote(node.spec().address()) + " .* [1-9][\\d,]*$";
    }

    @Test
    void withoutAQuorumShowsTheServingNodeAndMarksOlderData() throws IOException {
        try (NodeCluster cluster = cluster().init(REGIONS)) {
            Node survivor = cluster.node(0);
            String url = "http://" + address(survivor, HTTP);
            browser.setSize(1280, 1_150);
            try (var ignored = Load.ofJavaClient(cluster, 4, Duration.ofSeconds(2))) {
                browser.open(url);
                browser.awaitText("The cluster is healthy");
                browser.awaitPattern("[aria-label='Requests per second']", "Writes\\s*[1-9]");
                browser.awaitPolls(10);
                browser.screenshot("healthy");
                cluster.node(1).kill();
                String first = cluster.node(1).spec().address();
                browser.awaitText("but needs attention", "short of a replica");
                assertSameAdvice(
                        cluster,
                        "node %s (store %d) is not responding"
                                .formatted(first, cluster.node(1).storeId()),
                        "one more failure can stop 4 of 4 regions and the placement driver",
                        "start " + first,
                        "flaredb store remove " + cluster.node(1).storeId(),
                        "operate.md#replace-a-failed-store");
                browser.screenshot("node-down");
                cluster.node(2).kill();
                browser.awaitText("The cluster is unavailable", "Nodes (last known)", "As of");
                assertSameAdvice(
                        cluster,
                        first,
                        cluster.node(2).spec().address(),
                        "no acknowledged write is lost",
                        "flaredb recover pd --endpoints " + survivor.spec().address(),
                        "recover.md#rebuild-a-lost-pd");
                browser.awaitTexts(PEER_STATES, "Unreachable", "Unreachable");
                browser.awaitText("4 of 4 replicas without a leader");
                browser.awaitPattern(NODE_REQUESTS, "Failed\\s*[1-9]");
                browser.screenshot("no-quorum");
            }
            browser.awaitPattern(NODE_REQUESTS, "Failed\\s*0(?![.\\d])");
            try (var ignored = Load.ofEtcd(survivor, 4, Duration.ofSeconds(2))) {
                browser.awaitPattern(NODE_REQUESTS, "Failed\\s*[1-9]");
            }

            survivor.kill();
            survivor.launch();
            browser.open(url);
            browser.awaitText("Up, waiting to join", survivor.spec().address(), "Uptime");
            browser.awaitTexts(
                    REPLICA_STATES, "Not started", "Not started", "Not started", "Not started");
            browser.awaitTexts(PEER_STATES, "Unreachable", "Unreachable");
            browser.screenshot("restarted");

            cluster.node(1).launch();
            browser.awaitText("2 of 3 nodes up");
        }
    }

    private void assertSameAdvice(NodeCluster cluster, String... fragments) {
        for (String fragment : fragments) {
            browser.awaitPattern(".health", "(?i)" + Pattern.quote(fragment));
        }
        await().atMost(FlareProcess.DEADLINE)
                .untilAsserted(() ->
                        assertThat(cluster.cli().run("health", "--timeout=10s").stdout())
                                .contains(fragments)
                                .doesNotContain("PD member"));
    }

    @Test
    void withoutAQuorumAFirstVisitAndARestartedNodeStillCheckPermissions() {
        var certificates = new TestCertificates(directory.resolve("certs"));
        var root = certificates.client("root");
        List<String> init = new ArrayList<>(root.flags());
        init.add(REGIONS);
        try (NodeCluster cluster =
                cluster(certificates.node().flags().toArray(String[]::new))
                        .init(init.toArray(String[]::new))) {
            FlareDb db =
                    cluster.client(
                            FlareDbOptions.defaults()
                                    .withTimeout(FlareProcess.DEADLINE)
                                    .withCredentials(root.channelCredentials()));
            db.auth().createRole("app");
            db.auth().grant("app", Permission.READ, utf8("app/a"));
            db.auth().createUser("alice", "app");
            IssuedToken revoked = db.auth().createToken("alice");
            db.auth().revokeToken(revoked.info().id());
            String token = db.auth().createToken("alice").token();
            db.close();
            Node survivor = cluster.node(0);
            String url = "https://" + address(survivor, HTTP);
            cluster.node(1).kill();
            cluster.node(2).kill();

            assertOnlyAValidTokenSignsIn(url, revoked.token(), token);
            browser.awaitText(
                    "The cluster is unavailable", "no earlier state", survivor.spec().address());
            browser.awaitTexts(REPLICA_STATES, "No leader");

            survivor.kill();
            survivor.launch();
            assertOnlyAValidTokenSignsIn(url, revoked.token(), token);
            browser.awaitTexts(REPLICA_STATES, "Not started");
            assertThat(browser.awaitText("Up, waiting to join", "4 of 4 replicas"))
                    .doesNotContain("secret");
        }
    }

    private void assertOnlyAValidTokenSignsIn(String url, String revoked, String valid) {
        browser.open(url);
        browser.script("sessionStorage.clear()");
        browser.open(url);
        browser.type("[name=token]", revoked);
        browser.press("Sign in");
        browser.awaitText("revoked");
        assertThat(
                        browser.script(
                                """
                                return fetch("api/overview", {method: "POST", headers: {"Content-Type": "application/json"}, body: "{}"})
                                  .then(response => response.status)\
                                """))
                .isEqualTo(401L);
        browser.type("[name=token]", valid);
        browser.press("Sign in");
    }

    private NodeCluster cluster(String... options) {
        return new NodeCluster(
                directory,
                IntStream.range(0, 3)
                        .mapToObj(i ->
                                NodeSpec.local(directory.resolve("node-" + i))
                                        .with(
                                                Map.of(
                                                        HTTP,
                                                        PortAllocator.address(),
                                                        ETCD,
                                                        PortAllocator.address())))
                        .toList(),
                options);
    }

    private static String address(Node node, String variable) {
        return Objects.requireNonNull(node.spec().environment().get(variable));
    }

    /** Keeps a number of puts in flight until it is closed. */
    private static final class Load implements AutoCloseable {
        private static final byte[] VALUE = new byte[1_024];

        private final ExecutorService sender = Executors.newSingleThreadExecutor();
        private final Runnable disconnect;

        /** The put receives the action to run when it has ended. */
        private Load(int inFlight, Consumer<Runnable> put, Runnable disconnect) {
            this.disconnect = disconnect;
            Semaphore permits = new Semaphore(inFlight);
            sender.execute(() -> {
                try {
                    while (true) {
                        permits.acquire();
                        put.accept(permits::release);
                    }
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                }
            });
        }

        static Load ofJavaClient(NodeCluster cluster, int inFlight, Duration timeout) {
            FlareDb db = cluster.client(FlareDbOptions.defaults().withTimeout(timeout));
            return new Load(
                    inFlight,
                    done -> {
                        var _ =
                                db.raw()
                                        .async()
                                        .put(utf8(key()), Bytes.wrap(VALUE))
                                        .whenComplete((_, _) -> done.run());
                    },
                    db::close);
        }

        /** Unlike the Java client, this does not slow down when the cluster is busy. */
        static Load ofUnaryCalls(Node node, int inFlight, Duration timeout) {
            ManagedChannel channel = connect(node.spec().address());
            return new Load(
                    inFlight,
                    done ->
                            FlareKvGrpc.newFutureStub(channel)
                                    .withDeadlineAfter(timeout)
                                    .rawPut(
                                            RawPutRequest.newBuilder()
                                                    .setKey(ByteString.copyFromUtf8(key()))
                                                    .setValue(ByteString.copyFrom(VALUE))
                                                    .build())
                                    .addListener(done, Runnable::run),
                    channel::shutdownNow);
        }

        static Load ofEtcd(Node node, int inFlight, Duration timeout) {
            ManagedChannel channel = connect(address(node, ETCD));
            return new Load(
                    inFlight,
                    done ->
                            KVGrpc.newFutureStub(channel)
                                    .withDeadlineAfter(timeout)
                                    .put(
                                            PutRequest.newBuilder()
                                                    .setKey(ByteString.copyFromUtf8(key()))
                                                    .setValue(ByteString.copyFrom(VALUE))
                                                    .build())
                                    .addListener(done, Runnable::run),
                    channel::shutdownNow);
        }

        private static ManagedChannel connect(String address) {
            return ManagedChannelBuilder.forTarget(address).usePlaintext().disableRetry().build();
        }

        private static String key() {
            var random = ThreadLocalRandom.current();
            return List.of("app/a", "app/z", "users/").get(random.nextInt(3))
                    + random.nextInt(10_000);
        }

        @Override
        public void close() {
            sender.shutdownNow();
            sender.close();
            disconnect.run();
        }
    }
}

package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.auth.Auth;
import io.flaredb.client.auth.IssuedToken;
import io.flaredb.client.auth.Permission;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.NodeCluster;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testcerts.TestCertificates.Identity;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Replaces the CA, every certificate and a token of a three-node cluster under load. */
@Tag("full")
class CredentialRotationIT {
    private static final Bytes COUNTER = Bytes.utf8("app/counter");
    private static final Bytes KEY = Bytes.utf8("app/key");
    private static final int OPERATIONS_PER_STEP = 20;
    private static final FlareDbOptions OPTIONS =
            FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(30));

    @TempDir Path directory;

    private final List<Thread> threads = new ArrayList<>();
    private final List<AtomicLong> operations = new ArrayList<>();
    private final Queue<RuntimeException> failures = new ConcurrentLinkedQueue<>();
    private final AtomicLong increments = new AtomicLong();
    private volatile boolean stopped;

    @Test
    @SuppressWarnings("SystemOut") // keeps the figures in the test log
    void noOperationFails() throws Exception {
        TestCertificates certificates = new TestCertificates(directory.resolve("certs"));
        Identity node = certificates.node();
        Identity root = certificates.client("root");
        Identity app = certificates.client("app");
        Identity neverRenewed = certificates.client("app");
        try (NodeCluster cluster =
                new NodeCluster(directory, 3, node.flags().toArray(String[]::new))
                        .init(root.flags().toArray(String[]::new))) {
            Auth auth = cluster.client(with(root)).auth();
            auth.createRole("app");
            auth.grant("app", Permission.READ, Bytes.utf8("app/"));
            auth.grant("app", Permission.WRITE, Bytes.utf8("app/"));
            auth.createUser("app", "app");
            IssuedToken token = auth.createToken("app");
            Path tokenFile = Files.writeString(directory.resolve("token"), token.token());
            FlareDb tokenClient =
                    cluster.client(OPTIONS.withTls(app.ca()).withTokenFile(tokenFile));
            startLoad(tokenClient);
            startLoad(cluster.client(with(app)));
            awaitLoad();

            certificates.addCa();
            awaitLoad();
            List.of(node, root, app).forEach(certificates::renew);
            awaitLoad();
            certificates.removeOldCas();
            for (int i = 0; i < 3; i++) {
                IssuedToken previous = token;
                token = auth.createToken("app");
                Files.writeString(tokenFile, token.token());
                auth.revokeToken(previous.info().id());
                awaitLoad();
                assertDenied(cluster.client(OPTIONS.withTls(app.ca()).withToken(previous.token())));
            }
            // The other nodes and the clients can reach it only with their new certificates.
            cluster.node(0).stop();
            cluster.start(cluster.node(0));
            awaitLoad();
            stopLoad();

            System.out.println(
                    "operations per thread: " + operations + "; failed: " + failures.size());
            assertThat(failures).isEmpty();
            assertThat(tokenClient.cas().increment(COUNTER, 1).value())
                    .isEqualTo(increments.get() + 1);
            assertDenied(cluster.client(with(neverRenewed)));
            assertCommandsUseTheToken(cluster, app.ca(), tokenFile);
            assertClientCannotChangeItsUser(tokenClient, auth, tokenFile, token);
        }
    }

    private static void assertCommandsUseTheToken(NodeCluster cluster, Path ca, Path tokenFile) {
        String trust = "--tls-ca=" + ca;
        String token = "--token-file=" + tokenFile;
        ProcessResult allowed = cluster.cli().run("raw", "put", "app/cli", "v", trust, token);
        assertThat(allowed.exitCode()).as(allowed.toString()).isZero();

        ProcessResult denied =
                cluster.cli().run("raw", "put", "other", "v", trust, token, "--output=json");
        assertThat(denied.exitCode()).as(denied.toString()).isEqualTo(7);
        assertThat(denied.stderr()).contains("\"access_denied\"");
    }

    /** Another user's retry of a write would not be recognized as a duplicate. */
    private static void assertClientCannotChangeItsUser(
            FlareDb client, Auth auth, Path tokenFile, IssuedToken previous) throws IOException {
        auth.createUser("other", "app");
        Files.writeString(tokenFile, auth.createToken("other").token());
        auth.revokeToken(previous.info().id());

        assertThatThrownBy(() -> client.raw().put(KEY, KEY))
                .isInstanceOf(AccessDeniedException.class)
                .hasMessageContaining("cannot change its user");
    }

    private static void assertDenied(FlareDb client) {
        assertThatThrownBy(() -> client.raw().get(KEY)).isInstanceOf(AccessDeniedException.class);
        client.close();
    }

    private static FlareDbOptions with(Identity identity) {
        return OPTIONS.withTls(identity.ca(), identity.cert(), identity.key());
    }

    /** Uses the batch stream, unary calls to a store and to the PD, and the timestamp stream. */
    private void startLoad(FlareDb client) {
        List<Consumer<FlareDb>> kinds =
                List.of(
                        db -> {
                            db.cas().increment(COUNTER, 1);
                            increments.incrementAndGet();
                        },
                        db -> db.raw().batchPut(Map.of(KEY, KEY)),
                        db -> db.cluster().regions(),
                        db -> db.tso().next());
        for (Consumer<FlareDb> kind : kinds) {
            AtomicLong count = new AtomicLong();
            operations.add(count);
            threads.add(
                    Thread.ofPlatform()
                            .daemon()
                            .start(() -> {
                                try {
                                    while (!stopped) {
                                        kind.accept(client);
                                        count.incrementAndGet();
                                    }
                                } catch (RuntimeException e) {
                                    failures.add(e);
                                }
                            }));
        }
    }

    private void awaitLoad() {
        List<Long> before = operations.stream().map(AtomicLong::get).toList();
        for (int i = 0; i < before.size(); i++) {
            AtomicLong count = operations.get(i);
            long target = before.get(i) + OPERATIONS_PER_STEP;
            await().atMost(FlareProcess.DEADLINE)
                    .pollDelay(Duration.ZERO)
                    .until(() -> count.get() >= target || !failures.isEmpty());
        }
        assertThat(failures).isEmpty();
    }

    @AfterEach
    void stopLoad() throws InterruptedException {
        stopped = true;
        for (Thread thread : threads) {
            thread.join();
        }
    }
}

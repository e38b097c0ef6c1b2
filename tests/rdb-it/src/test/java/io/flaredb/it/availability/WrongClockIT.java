package io.flaredb.it.availability;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.auth.Auth;
import io.flaredb.client.auth.Permission;
import io.flaredb.it.fault.FakeClock;
import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testcerts.TestCertificates.Identity;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Sets the wall clocks of three nodes that use TLS, a one-day token and one-year certificates. */
@Tag("full")
class WrongClockIT {
    private static final int LOGICAL_BITS = 18;
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Duration TWO_YEARS = Duration.ofDays(730);
    private static final FlareDbOptions OPTIONS =
            FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(30));

    @TempDir Path directory;

    private final List<FakeClock> clocks = new ArrayList<>();
    private NodeCluster cluster;
    private FlareDb admin;
    private FlareDbOptions withToken;

    @BeforeEach
    void start() throws IOException {
        FakeClock.missingPrerequisite().ifPresent(Prerequisites::skipOrFail);
        List<NodeSpec> specs = new ArrayList<>();
        for (int i = 0; i < 3; i++) {
            clocks.add(FakeClock.create(Files.createDirectory(directory.resolve("clock-" + i))));
            specs.add(
                    NodeSpec.local(directory.resolve("node-" + i))
                            .with(clocks.get(i).environment()));
        }
        TestCertificates certificates = new TestCertificates(directory.resolve("certs"));
        Identity root = certificates.client("root");
        cluster =
                new NodeCluster(
                                directory,
                                specs,
                                certificates.node().flags().toArray(String[]::new))
                        .init(root.flags().toArray(String[]::new));
        admin = cluster.client(OPTIONS.withTls(root.ca(), root.cert(), root.key()));
        Auth auth = admin.auth();
        auth.createRole("app");
        auth.grant("app", Permission.WRITE, KEY);
        auth.createUser("app", "app");
        withToken =
                OPTIONS.withTls(root.ca())
                        .withToken(auth.createToken("app", Duration.ofDays(1)).token());
    }

    @AfterEach
    void stop() {
        if (cluster != null) {
            cluster.close();
        }
    }

    @Test
    void leaderWithAWrongClockStepsDownAndNeitherExpiresCredentialsNorAdvancesTimestamps() {
        Node node = cluster.node(0);
        FlareDb app = cluster.client(withToken);
        NodeCluster.makeLeader(admin, node);

        clocks.getFirst().set(TWO_YEARS);

        assertServes(app);
        NodeCluster.awaitEviction(admin, node, "its clock is");
        cluster.node(1).kill(); // The quorum now needs the node with the wrong clock.
        assertServes(cluster.client(withToken));
    }

    @Test
    void nodeThatStartsFirstWithAWrongClockNeitherExpiresTokensNorAdvancesTimestamps() {
        cluster.nodes().forEach(Node::kill);
        clocks.getFirst().set(Duration.ofDays(2));

        cluster.node(0).launch();
        cluster.start(cluster.node(1));
        assertThat(cluster.node(0).awaitReady()).isEmpty();
        NodeCluster.makeLeader(admin, cluster.node(0));
        assertServes(cluster.client(withToken));

        cluster.start(cluster.node(2));
        NodeCluster.awaitEviction(admin, cluster.node(0), "its clock is");
        assertServes(admin);
    }

    @Test
    void clusterRecoversAfterAllClocksWereBeyondTheCertificates() {
        clocks.forEach(clock -> clock.set(TWO_YEARS));
        await().atMost(FlareProcess.DEADLINE)
                .until(() ->
                        cluster.nodes().stream()
                                .allMatch(node -> node.stderr().contains("expired at")));

        clocks.forEach(clock -> clock.set(Duration.ZERO));

        await().atMost(FlareProcess.DEADLINE)
                .ignoreExceptionsInstanceOf(FlareDbException.class)
                .untilAsserted(() -> admin.raw().put(KEY, KEY));
    }

    private static void assertServes(FlareDb db) {
        db.raw().put(KEY, KEY);
        assertThat(Instant.ofEpochMilli(db.tso().next() >>> LOGICAL_BITS))
                .isBefore(Instant.now().plus(Duration.ofHours(1)));
    }
}

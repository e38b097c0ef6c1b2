package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasResult;
import io.flaredb.client.FlareDb;
import io.flaredb.client.KeyValue;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.spi.ClusterInfoMapper;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.process.ReplicatedCluster;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthCheckResponse.ServingStatus;
import io.grpc.health.v1.HealthGrpc;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests which operations succeed, and how the others fail, when two of three servers are down. */
@Tag("full")
class QuorumLossIT {
    private static final int SERVERS = 3;

    /** Longer than a leader election. */
    private static final Duration OPERATION_TIMEOUT = Duration.ofSeconds(10);

    /** The timeout for operations that are expected to fail. */
    private static final Duration SHORT_TIMEOUT = Duration.ofSeconds(1);

    private static final Bytes KEY = Bytes.utf8("k");
    private static final Bytes OLD = Bytes.utf8("old");
    private static final Bytes NEW = Bytes.utf8("new");

    @TempDir Path directory;

    @SuppressWarnings("NullAway.Init")
    private ReplicatedCluster cluster;

    @SuppressWarnings("NullAway.Init")
    private FlareDb db;

    @BeforeEach
    void start() {
        cluster = new ReplicatedCluster(directory, SERVERS);
        db = cluster.client(OPERATION_TIMEOUT);
        db.raw().put(KEY, OLD);
        assertThat(db.cas().put(KEY, 0, OLD)).isEqualTo(new CasResult.Swapped(1));
        ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
    }

    @AfterEach
    void stop() {
        cluster.close();
    }

    /**
     * The surviving server was the leader, so it must detect that it can no longer serve requests.
     */
    @Test
    void formerLeaderServesOnlyStaleReadsUntilQuorumReturns() {
        loseAndRestoreQuorum(ReplicaInspector.leader(cluster, db, KEY));
    }

    @Test
    void followerServesOnlyStaleReadsUntilQuorumReturns() {
        loseAndRestoreQuorum((ReplicaInspector.leader(cluster, db, KEY) + 1) % SERVERS);
    }

    private void loseAndRestoreQuorum(int survivor) {
        FlareDb shortTimeoutClient = cluster.client(SHORT_TIMEOUT);
        CompletableFuture<Void> inFlight = shortTimeoutClient.raw().async().put(KEY, OLD);
        for (int i = 0; i < SERVERS; i++) {
            if (i != survivor) {
                cluster.kill(i);
            }
        }
        await().atMost(FlareProcess.DEADLINE).until(inFlight::isDone); // any outcome is valid

        assertThat(db.cluster().health().isAvailable())
                .as("without waiting for heartbeats")
                .isFalse();
        assertUnavailable(() -> shortTimeoutClient.raw().get(KEY));
        assertUnavailable(() -> shortTimeoutClient.raw().scan(KeyRange.ALL, 10));
        assertUnavailable(() -> shortTimeoutClient.cas().get(KEY));
        // The former leader has stepped down by now and appends nothing more to its log.
        assertEventuallyUnavailable(() -> shortTimeoutClient.raw().put(Bytes.utf8("other"), NEW));
        assertEventuallyUnavailable(
                () -> shortTimeoutClient.cas().put(Bytes.utf8("other"), 0, NEW));

        assertThat(db.raw().stale().get(KEY)).contains(OLD);
        assertThat(db.raw().stale().scan(KeyRange.ALL, 10)).contains(new KeyValue(KEY, OLD));
        assertThat(db.cas().stale().get(KEY)).contains(new VersionedValue(1, OLD));
        FlareProcess.ProcessResult cli = cluster.cli().run("raw", "get", "k", "--timeout", "1s");
        assertThat(cli.exitCode()).as(cli.toString()).isEqualTo(5);
        assertThat(cluster.cli().run("raw", "get", "k", "--stale").stdout()).isEqualTo("old");

        assertReportedAsUnavailable(survivor);

        cluster.start((survivor + 1) % SERVERS);

        await("writes to resume in " + cluster)
                .atMost(FlareProcess.DEADLINE)
                .until(this::isWritable);
        assertThat(db.raw().get(KEY)).contains(NEW);
        assertThat(db.raw().get(Bytes.utf8("other"))).isEmpty();
        assertThat(db.cas().put(KEY, 1, NEW)).isEqualTo(new CasResult.Swapped(2));
        awaitHealth(0, "degraded", "region 1 is under-replicated: 2 of 3 replicas");
        await().atMost(FlareProcess.DEADLINE)
                .until(() -> grpcHealth(survivor) == ServingStatus.SERVING);

        cluster.startAll();
        ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
        awaitHealth(0, "healthy");
    }

    private void assertReportedAsUnavailable(int survivor) {
        assertThat(cluster.cli().run("status").exitCode()).isEqualTo(5);
        awaitHealth(5, "unavailable", "region 1 is unavailable: it has no leader");
        assertThat(db.cluster().regions().getFirst().leaderStoreId()).isEmpty();
        await().atMost(FlareProcess.DEADLINE)
                .until(() -> grpcHealth(survivor) == ServingStatus.NOT_SERVING);
    }

    private void awaitHealth(int exitCode, String... fragments) {
        await().atMost(FlareProcess.DEADLINE)
                .untilAsserted(() -> {
                    FlareProcess.ProcessResult health = cluster.cli().run("health");
                    assertThat(health.stdout()).contains(fragments);
                    assertThat(health.exitCode()).isEqualTo(exitCode);
                });
    }

    private ServingStatus grpcHealth(int server) {
        String address =
                ClusterInfoMapper.requireStore(db.cluster().stores(), cluster.storeId(server))
                        .address();
        ManagedChannel channel =
                Grpc.newChannelBuilder(address, InsecureChannelCredentials.create()).build();
        try {
            return HealthGrpc.newBlockingStub(channel)
                    .check(HealthCheckRequest.getDefaultInstance())
                    .getStatus();
        } finally {
            channel.shutdownNow();
        }
    }

    private boolean isWritable() {
        try {
            db.raw().put(KEY, NEW);
            return true;
        } catch (UnavailableException | OutcomeUnknownException e) {
            return false;
        }
    }

    /**
     * Retries the assertion, because a write that is rejected after its deadline on a loaded
     * machine has an unknown outcome.
     */
    private static void assertEventuallyUnavailable(ThrowingCallable write) {
        await().atMost(FlareProcess.DEADLINE).untilAsserted(() -> assertUnavailable(write));
    }

    private static void assertUnavailable(ThrowingCallable operation) {
        assertThatThrownBy(operation).isInstanceOf(UnavailableException.class);
    }
}

package io.flaredb.it.durability;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.it.load.Load;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.SingleNodeCluster;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthCheckResponse;
import io.grpc.health.v1.HealthCheckResponse.ServingStatus;
import io.grpc.health.v1.HealthGrpc;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Iterator;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests graceful shutdown on SIGTERM: accepted requests complete, new requests are rejected, and no
 * temporary files remain.
 */
class CleanShutdownIT {
    private static final int WRITES = 300;

    @TempDir Path directory;

    @Test
    void completesAcceptedWritesAndDeletesTemporaryFiles() throws Exception {
        Path temporary = Files.createDirectory(directory.resolve("tmp"));
        Map<String, String> environment =
                Map.of(
                        "FLAREDB_JAVA_OPTS",
                        "-Djava.io.tmpdir=" + temporary,
                        "FLAREDB_LOG_LEVEL",
                        "info");
        try (SingleNodeCluster cluster = new SingleNodeCluster(directory, environment).start();
                FlareDb db =
                        FlareDb.connect(
                                cluster.pdAddress(),
                                FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(2)))) {
            Load load = new Load(db, 1);
            try (load) {
                for (int round = 0; round < 2; round++) {
                    load.awaitWrites(WRITES);
                    try (HealthWatch serverHealth = new HealthWatch(cluster.serverAddress());
                            HealthWatch pdHealth = new HealthWatch(cluster.pdAddress())) {
                        ProcessResult server =
                                cluster.terminateServer(); // while the load is running
                        load.pause();
                        ProcessResult pd = cluster.terminatePd();

                        assertCleanExit(server);
                        assertCleanExit(pd);
                        assertThat(server.stderr()).contains("stopped");
                        assertThat(pd.stderr()).contains("stopped");
                        serverHealth.assertEndedAsNotServing();
                        pdHealth.assertEndedAsNotServing();
                    }
                    assertThat(temporary).isEmptyDirectory();
                    cluster.start();
                    load.check(true);
                    load.resume();
                }
            }
            assertThat(load.report().violations()).isEmpty();
        }
    }

    @Test
    @Tag("full")
    void serverExitsCleanlyWhileWaitingForBootstrap() {
        String pdData = directory.resolve("pd").toString();
        try (FlareProcess pd =
                FlareProcess.flaredb("pd", "--data-dir", pdData, "--addr", "127.0.0.1:0")) {
            String pdAddress = pd.awaitReady().after("ready:");
            try (FlareProcess server =
                    FlareProcess.flaredb(
                            "server",
                            "--data-dir",
                            directory.resolve("server").toString(),
                            "--addr",
                            "127.0.0.1:0",
                            "--endpoints",
                            pdAddress,
                            "--initial-replicas",
                            "3")) {
                server.awaitStderr("waiting for 2 more stores");

                assertCleanExit(server.terminate());
            }
        }
    }

    private static void assertCleanExit(ProcessResult process) {
        assertThat(process.exitCode()).as(process.toString()).isZero();
        assertThat(process.stderr()).doesNotContain("\tat ").doesNotContain("ERROR");
    }

    /**
     * An open gRPC health watch stream, like that of a monitoring system. The process must be
     * serving initially.
     */
    private static final class HealthWatch implements AutoCloseable {
        private final ManagedChannel channel;
        private final Iterator<HealthCheckResponse> updates;

        HealthWatch(String address) {
            channel = Grpc.newChannelBuilder(address, InsecureChannelCredentials.create()).build();
            updates =
                    HealthGrpc.newBlockingStub(channel)
                            .watch(HealthCheckRequest.getDefaultInstance());
            assertThat(updates.next().getStatus()).isEqualTo(ServingStatus.SERVING);
        }

        void assertEndedAsNotServing() {
            assertThat(updates)
                    .toIterable()
                    .extracting(HealthCheckResponse::getStatus)
                    .containsExactly(ServingStatus.NOT_SERVING);
        }

        @Override
        public void close() {
            channel.shutdownNow();
        }
    }
}

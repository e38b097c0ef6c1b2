package io.flaredb.pd.driver;

import static io.flaredb.pd.driver.Requests.heartbeat;
import static io.flaredb.pd.driver.Requests.register;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.testing.SingleMember;
import io.flaredb.proto.pd.Inconsistency;
import io.flaredb.proto.pd.PdCheckpoint;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TimeSource;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Store 2 is rolled back together with the placement driver, and store 1 has seen the lost state.
 * Each test starts with a copy of the placement driver in which store 2 has log position 10.
 */
class ForkDetectorTest {
    @TempDir Path directory;

    private final AtomicLong millis = new AtomicLong(1_800_000_000_000L);
    private final long[] incarnations = new long[3];
    private PdNode node;
    private PlacementDriver driver;

    @BeforeEach
    void registerTwoStoresAndCopyThePd() throws IOException {
        open("original");
        driver.registry().register(restart(1, 10).build());
        driver.registry().register(restart(2, 10).build());
        node.close();
        Path original = directory.resolve("original");
        try (Stream<Path> files = Files.walk(original)) {
            for (Path file : files.toList()) {
                Files.copy(file, directory.resolve("copy").resolve(original.relativize(file)));
            }
        }
        open("original");
    }

    @AfterEach
    void close() {
        node.close();
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 31})
    void rejectsTheWitnessOfARollbackAndKeepsTheFinding(int restarts) {
        PdCheckpoint seen = advanceSecondStoreTo(20);
        reopen("copy");
        for (int i = 0; i < restarts; i++) {
            driver.registry().register(restart(2, 10 + 100 * i).build());
        }

        RegisterStoreRequest returning =
                restart(1, 50).setCheckpoint(seen).setDryRun(true).setAllowDataLoss(true).build();

        assertThatThrownBy(() -> driver.registry().register(returning))
                .isInstanceOf(PlacementDriverException.WrongCluster.class)
                .hasMessageContainingAll("store 1 cannot rejoin", "store 2 was restored");
        reopen("copy");
        assertThat(findings()).singleElement().asString().contains("store 2 was restored");
        assertThatThrownBy(() -> driver.registry().register(restart(1, 50).build()))
                .hasMessageContaining("store 1 cannot rejoin");
    }

    @Test
    void stopsARunningWitness() {
        PdCheckpoint seen = advanceSecondStoreTo(20);
        reopen("copy");
        driver.storeHeartbeats().process(report(1, 10).build());
        driver.registry().register(restart(2, 10).build());

        assertThatThrownBy(() ->
                        driver.storeHeartbeats().process(report(1, 50).setCheckpoint(seen).build()))
                .isInstanceOf(PlacementDriverException.AddressTaken.class);
        assertThat(findings()).hasSize(1);
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2})
    void detectsACopyFromBeforeEarlierRestarts(int restarts) {
        for (int i = 0; i < restarts; i++) {
            driver.registry().register(restart(2, 20).build());
        }
        PdCheckpoint seen = driver.checkpoint();
        reopen("copy");
        driver.registry().register(restart(2, 10).build());

        assertThatThrownBy(() ->
                        driver.registry().register(restart(1, 50).setCheckpoint(seen).build()))
                .hasMessageContaining("has lost a restart of store 2");
    }

    @Test
    void rejectsTheOlderCopyInsteadIfTheWitnessRegistersFirst() {
        PdCheckpoint seen = advanceSecondStoreTo(20);
        reopen("copy");

        driver.registry().register(restart(1, 50).setCheckpoint(seen).build());

        assertThatThrownBy(() -> driver.registry().register(restart(2, 10).build()))
                .hasMessageContaining("store 2 has lost acknowledged writes");
        assertThat(findings()).isEmpty();
    }

    @Test
    void acceptsAnOldCheckpointAfterAnyNumberOfRestartsWithAClockThatRunsBackwards() {
        PdCheckpoint seen = advanceSecondStoreTo(20);

        for (int i = 0; i < 40; i++) {
            millis.addAndGet(-60_000);
            driver.registry().register(restart(2, 20).build());

            assertThatCode(() ->
                            driver.storeHeartbeats()
                                    .process(report(1, 10).setCheckpoint(seen).build()))
                    .doesNotThrowAnyException();
        }
    }

    @Test
    void acceptsACheckpointFromBeforeAnAcceptedLoss() {
        PdCheckpoint seen = advanceSecondStoreTo(20);
        driver.registry().register(restart(2, 10).setAllowDataLoss(true).build());

        driver.registry().register(restart(1, 50).setCheckpoint(seen).build());

        assertThat(driver.checkpoint().getLogPositionsOrThrow(2).getPosition()).isEqualTo(10);
    }

    @Test
    void ignoresACheckpointOfAnotherGeneration() {
        PdCheckpoint seen = advanceSecondStoreTo(20).toBuilder().setGeneration(7).build();
        reopen("copy");
        driver.registry().register(restart(2, 10).build());

        assertThatCode(() -> driver.registry().register(restart(1, 50).setCheckpoint(seen).build()))
                .doesNotThrowAnyException();
    }

    private PdCheckpoint advanceSecondStoreTo(long position) {
        driver.storeHeartbeats().process(report(2, position).build());
        return driver.checkpoint();
    }

    private RegisterStoreRequest.Builder restart(int store, long position) {
        millis.incrementAndGet();
        return register(new UUID(store, store), "127.0.0.1:" + store).toBuilder()
                .setIncarnation(++incarnations[store])
                .setLogPosition(position);
    }

    private StoreHeartbeatRequest.Builder report(int store, long position) {
        StoreHeartbeatRequest.Builder request = heartbeat(driver.clusterId(), store).toBuilder();
        request.getStatsBuilder().setLogPosition(position);
        return request.setIncarnation(incarnations[store]);
    }

    private List<String> findings() {
        return driver.registry().store(1).getStats().getInconsistenciesList().stream()
                .map(Inconsistency::getDescription)
                .toList();
    }

    private void reopen(String name) {
        node.close();
        open(name);
    }

    private void open(String name) {
        node =
                SingleMember.open(
                        directory.resolve(name),
                        ServerEnvironment.DEFAULT.withClock(new TimeSource(millis::get, () -> 0)));
        driver = node.leader();
    }
}

package io.flaredb.cli.admin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.rpc.HostAndPort;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.TimeSource;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Rebuilds a separate placement driver whose clock was a month ahead. */
class RecoverPdCommandTest {
    private static final HostAndPort ANY_PORT = HostAndPort.parse("127.0.0.1:0");
    private static final Bytes KEY = Bytes.utf8("key");
    private static final PdOptions CLOCK_AHEAD =
            PdOptions.defaults()
                    .withEnvironment(
                            ServerEnvironment.DEFAULT.withClock(
                                    new TimeSource(
                                            () ->
                                                    System.currentTimeMillis()
                                                            + Duration.ofDays(30).toMillis(),
                                            System::nanoTime)));

    private final List<AutoCloseable> opened = new ArrayList<>();
    private final Queue<Throwable> fatal = new ConcurrentLinkedQueue<>();
    private PlacementDriverServer oldPd;
    private PlacementDriverServer newPd;
    private StoreServer store;

    @TempDir Path directory;

    @BeforeEach
    void start() {
        oldPd = startOldPd(ANY_PORT);
        newPd =
                open(
                        PlacementDriverServer.start(
                                ServerAddress.of(ANY_PORT),
                                directory.resolve("new"),
                                List.of(oldPd.address()),
                                PdOptions.defaults(),
                                fatal::add));
        store = listen(ANY_PORT, InProcessDaemon.DEADLINE);
        store.join();
        await().until(() -> Files.exists(directory.resolve("store/PD_CHECKPOINT")));
    }

    @AfterEach
    void stop() throws Exception {
        for (AutoCloseable server : opened.reversed()) {
            server.close();
        }
    }

    @Test
    void reusesNoIdOrTimestampAndStopsTheReturningPd() throws Exception {
        FlareDb db = open(FlareDb.connect(oldPd.address() + "," + newPd.address()));
        long version = db.cas().put(KEY, KEY);
        assertThat(recover("--confirm").err()).contains("the placement driver is not lost");
        close(store);
        PlacementDriver old = oldPd.node().leader(); // No store learns the next three values.
        long timestamp = db.tso().next();
        long peerId = old.allocatePeerId();
        long storeId = old.registerStore(newStore()).getStoreId();
        close(oldPd);
        store = listen(store.address(), InProcessDaemon.DEADLINE);
        CompletableFuture<Void> joined =
                CompletableFuture.runAsync(store::join, Thread::startVirtualThread);

        assertThat(recover().out()).contains("Nothing was changed");
        assertThat(newPd.clusterId()).isZero();
        assertThat(recover("--confirm").out()).contains("The new PD is running");
        joined.get();

        assertThat(db.tso().next()).isGreaterThan(timestamp);
        assertThat(newPd.node().leader().allocatePeerId()).isGreaterThan(peerId);
        assertThat(newPd.node().leader().registerStore(newStore()).getStoreId())
                .isGreaterThan(storeId);
        assertThat(db.cas().put(KEY, KEY)).isEqualTo(version + 1);
        assertThat(fatal).isEmpty();

        PlacementDriverServer returned = startOldPd(oldPd.address());
        assertThat(fatal.peek()).hasMessageContaining("'flaredb recover pd' has replaced");
        assertThatThrownBy(() -> returned.node().leader()).hasMessageContaining("no leader");
        close(returned);
        close(store);
        assertThatThrownBy(() -> startOldPd(oldPd.address())).hasMessageContaining("has replaced");
    }

    @Test
    void runningStoreContinuesAndThenIgnoresAnOldPdThatCannotReachIt() throws Exception {
        close(oldPd);
        assertThat(recover("--confirm").exitCode()).isZero();
        FlareDb db = open(FlareDb.connect(oldPd.address() + "," + newPd.address()));
        await().atMost(InProcessDaemon.DEADLINE)
                .until(() -> db.cluster().stores().getFirst().state() == StoreInfo.State.UP);
        long timestamp = db.tso().next();
        close(store);
        close(newPd);
        oldPd = startOldPd(oldPd.address());
        assertThat(fatal).isEmpty();

        // At a new address, the old PD cannot find the store.
        store = listen(ANY_PORT, Duration.ofMillis(300));
        assertThatThrownBy(store::join)
                .hasMessageContaining("has been replaced by 'flaredb recover pd'");
        CompletableFuture<Long> next = db.tso().async().next();
        open(
                PlacementDriverServer.start(
                        newPd.address(),
                        directory.resolve("new"),
                        PdOptions.defaults(),
                        fatal::add));
        assertThat(next.get()).isGreaterThan(timestamp);
    }

    private static RegisterStoreRequest newStore() {
        return RegisterStoreRequest.newBuilder()
                .setStoreUuid(ByteString.copyFrom(new byte[16]))
                .setAddress("127.0.0.1:1")
                .build();
    }

    private CliRun recover(String... options) {
        return CliRun.words(
                "recover pd --endpoints " + newPd.address() + " --stores " + store.address(),
                options);
    }

    private PlacementDriverServer startOldPd(HostAndPort address) {
        return open(
                PlacementDriverServer.start(
                        address, directory.resolve("old"), CLOCK_AHEAD, fatal::add));
    }

    private StoreServer listen(HostAndPort address, Duration joinTimeout) {
        return open(
                StoreServer.listen(
                        directory.resolve("store"),
                        ServerAddress.of(address),
                        List.of(oldPd.address(), newPd.address()),
                        StoreOptions.defaults().withJoinTimeout(joinTimeout),
                        List.of(),
                        fatal::add));
    }

    private <T extends AutoCloseable> T open(T server) {
        opened.add(server);
        return server;
    }

    private void close(AutoCloseable server) throws Exception {
        opened.remove(server);
        server.close();
    }
}

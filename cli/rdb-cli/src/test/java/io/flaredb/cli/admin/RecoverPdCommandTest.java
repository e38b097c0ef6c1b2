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
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.proto.meta.Store;
import io.flaredb.proto.pd.PdCheckpoint;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.recovery.FencePdRequest;
import io.flaredb.proto.recovery.FencePdResponse;
import io.flaredb.proto.recovery.GetGenerationRequest;
import io.flaredb.proto.recovery.GetGenerationResponse;
import io.flaredb.proto.recovery.GetStoreReportRequest;
import io.flaredb.proto.recovery.StoreCheckpointGrpc;
import io.flaredb.proto.recovery.StoreReport;
import io.flaredb.rpc.EventLoops;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.address.OneShotCall;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.testlog.PortAllocator;
import io.grpc.BindableService;
import io.grpc.InsecureChannelCredentials;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Rebuilds a separate placement driver whose clock was a month ahead. */
class RecoverPdCommandTest {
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
    private final long startNanos = System.nanoTime();
    private volatile long storeClockLimit = Long.MAX_VALUE;
    private PlacementDriverServer oldPd;
    private PlacementDriverServer newPd;
    private StoreServer store;

    @TempDir Path directory;

    @BeforeEach
    void start() {
        oldPd = startOldPd(newAddress());
        newPd =
                open(
                        PlacementDriverServer.start(
                                ServerAddress.of(newAddress()),
                                directory.resolve("new"),
                                List.of(oldPd.address()),
                                PdOptions.defaults(),
                                fatal::add));
        store = listen(newAddress(), InProcessDaemon.DEADLINE);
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
        FlareDb db =
                open(
                        FlareDb.connect(
                                oldPd.address() + "," + newPd.address(),
                                InProcessDaemon.CLIENT_OPTIONS));
        long version = db.cas().put(KEY, KEY);
        assertThat(recover("--confirm").err()).contains("the placement driver is not lost");
        close(store);
        PlacementDriver old = oldPd.node().leader(); // No store learns the next three values.
        long timestamp = db.tso().next();
        long peerId = old.allocatePeerId();
        long storeId = old.registry().register(newStore()).getStoreId();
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
        assertThat(newPd.node().leader().registry().register(newStore()).getStoreId())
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
        FlareDb db =
                open(
                        FlareDb.connect(
                                oldPd.address() + "," + newPd.address(),
                                InProcessDaemon.CLIENT_OPTIONS));
        await().atMost(InProcessDaemon.DEADLINE)
                .until(() -> db.cluster().stores().getFirst().state() == StoreInfo.State.UP);
        long timestamp = db.tso().next();
        close(store);
        close(newPd);
        oldPd = startOldPd(oldPd.address());
        assertThat(fatal).isEmpty();

        // At a new address, the old PD cannot find the store.
        store = listen(newAddress(), Duration.ofMillis(300));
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

    @Test
    void storeRejectsAFenceDuringAnElection() throws Exception {
        storeClockLimit =
                storeNanos(); // However long the election takes, it is short for the store.
        close(oldPd);

        OneShotCall<FencePdResponse> aborted = fence(Duration.ofMillis(500));
        assertThat(aborted.await()).isNull();
        OneShotCall<FencePdResponse> waiting = fence(InProcessDaemon.DEADLINE);
        oldPd = startOldPd(oldPd.address());

        assertThat(waiting.await()).isNull();
        assertThat(waiting.status().getDescription()).isEqualTo("store 1 can reach a PD leader");
        assertThat(storeGeneration()).isZero();
        assertThat(fatal).isEmpty();
    }

    @Test
    void fencesNoStoreIfAnotherStoreReachesALeaderAfterItsReport() throws Exception {
        close(oldPd);
        BindableService secondStore =
                new StoreCheckpointGrpc.StoreCheckpointImplBase() {
                    @Override
                    public void getStoreReport(
                            GetStoreReportRequest request, StreamObserver<StoreReport> out) {
                        out.onNext(
                                StoreReport.newBuilder()
                                        .setClusterId(store.node().assignedIdentity().clusterId())
                                        .setStore(
                                                Store.newBuilder()
                                                        .setId(2)
                                                        .setAddress("127.0.0.1:1"))
                                        .build());
                        out.onCompleted();
                    }

                    @Override
                    public void fencePd(
                            FencePdRequest request, StreamObserver<FencePdResponse> out) {
                        out.onError(
                                Status.FAILED_PRECONDITION
                                        .withDescription("store 2 can reach a PD leader")
                                        .asException());
                    }
                };
        RpcServer second =
                open(
                        RpcServer.start(
                                newAddress(),
                                ServerEnvironment.DEFAULT,
                                List.of(secondStore),
                                Duration.ZERO,
                                new EventLoops()));

        CliRun run = recover("--stores=" + second.address(), "--confirm");

        assertThat(storeGeneration()).isZero();
        assertThat(run.err()).contains("store 2 can reach a PD leader", "nothing was changed");
        assertThat(run.exitCode()).isEqualTo(1);
    }

    @Test
    void keepsTheBanOfARegionRecovery() throws Exception {
        oldPd.node().leader().registry().register(newStore());
        close(oldPd); // A new leader does not report store 2 as up.
        oldPd = startOldPd(oldPd.address());
        assertThat(
                        CliRun.words(
                                        "recover regions --lost-stores 2 --confirm --endpoints "
                                                + oldPd.address())
                                .err())
                .isEmpty();
        await().atMost(InProcessDaemon.DEADLINE)
                .until(() -> store.node().banDetector().lostStores().contains(2L));
        close(oldPd);

        assertThat(recover("--confirm").err()).isEmpty();

        assertThat(newPd.node().leader().checkpoint().getLostStoreIdsList()).containsExactly(2L);
    }

    @Test
    void rejectsAStoreWhoseDirectoryWasRolledBack() throws Exception {
        close(store);
        Path original = directory.resolve("store");
        try (Stream<Path> files = Files.walk(original)) {
            for (Path file : files.toList()) {
                Files.copy(file, directory.resolve("copy").resolve(original.relativize(file)));
            }
        }
        store = listen(store.address(), InProcessDaemon.DEADLINE);
        store.join();
        long before = store.node().engine().raftLogs().durablePosition();
        open(FlareDb.connect(oldPd.address().toString(), InProcessDaemon.CLIENT_OPTIONS))
                .cas()
                .put(KEY, KEY);
        await().atMost(InProcessDaemon.DEADLINE)
                .until(() ->
                        oldPd.node().leader().checkpoint().getLogPositionsOrThrow(1).getPosition()
                                > before);
        close(store);
        StoreServer witness = listen("witness", newAddress(), InProcessDaemon.DEADLINE);
        witness.join();
        await().atMost(InProcessDaemon.DEADLINE)
                .until(() -> Files.exists(directory.resolve("witness/PD_CHECKPOINT")));
        close(oldPd);
        store = listen("copy", store.address(), InProcessDaemon.DEADLINE);

        assertThat(recover("--stores=" + witness.address(), "--confirm").err())
                .contains("store 1 at " + store.address() + " has lost acknowledged writes");
        assertThat(storeGeneration()).isZero();
    }

    private OneShotCall<FencePdResponse> fence(Duration timeout) {
        return OneShotCall.start(
                store.address(),
                InsecureChannelCredentials.create(),
                StoreCheckpointGrpc.getFencePdMethod(),
                FencePdRequest.newBuilder()
                        .setClusterId(store.node().assignedIdentity().clusterId())
                        .setStoreId(1)
                        .setCheckpoint(PdCheckpoint.newBuilder().setGeneration(1))
                        .build(),
                timeout);
    }

    private long storeGeneration() {
        OneShotCall<GetGenerationResponse> call =
                OneShotCall.start(
                        store.address(),
                        InsecureChannelCredentials.create(),
                        StoreCheckpointGrpc.getGetGenerationMethod(),
                        GetGenerationRequest.getDefaultInstance(),
                        InProcessDaemon.DEADLINE);
        return Objects.requireNonNull(call.await()).getGeneration();
    }

    /** Runs faster than real time, which shortens the wait for a sustained outage of the PD. */
    private long storeNanos() {
        return Math.min(storeClockLimit, 50 * (System.nanoTime() - startNanos));
    }

    private static RegisterStoreRequest newStore() {
        return RegisterStoreRequest.newBuilder()
                .setVersion(ClusterVersion.LOCAL)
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
        return listen("store", address, joinTimeout);
    }

    private StoreServer listen(String name, HostAndPort address, Duration joinTimeout) {
        TimeSource clock = new TimeSource(System::currentTimeMillis, this::storeNanos);
        return open(
                StoreServer.listen(
                        directory.resolve(name),
                        ServerAddress.of(address),
                        List.of(oldPd.address(), newPd.address()),
                        StoreOptions.defaults()
                                .withJoinTimeout(joinTimeout)
                                .withHeartbeatInterval(Duration.ofMillis(100))
                                .withEnvironment(ServerEnvironment.DEFAULT.withClock(clock)),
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

    /** Returns an address at which a server can restart. */
    private static HostAndPort newAddress() {
        return HostAndPort.parse(PortAllocator.address());
    }
}

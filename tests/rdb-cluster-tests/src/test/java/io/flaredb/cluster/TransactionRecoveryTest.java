package io.flaredb.cluster;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.CasGetResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.request.RequestContext;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.Responder;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Plays a coordinator that stops between the steps of a commit. The anchor region and the
 * participant each have one replica, on different stores.
 */
@Timeout(120)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
class TransactionRecoveryTest {
    private static final Duration DEADLINE = Duration.ofSeconds(60);
    private static final Bytes ANCHOR = utf8("a");
    private static final Bytes KEY = utf8("z");

    private final List<Throwable> failures = new CopyOnWriteArrayList<>();
    private Path directory;
    private PlacementDriverServer pd;
    private StoreServer anchor;
    private StoreServer participant;
    private FlareDb db;
    private UUID id;

    @BeforeAll
    void start(@TempDir Path temporary) {
        directory = temporary;
        pd =
                PlacementDriverServer.start(
                        LocalCluster.newAddress(),
                        directory.resolve("pd"),
                        PdOptions.defaults(),
                        failures::add);
        anchor = startStore("anchor");
        db =
                FlareDb.connect(
                        pd.address().toString(), FlareDbOptions.defaults().withTimeout(DEADLINE));
        db.cluster().schedulers().forEach(each -> db.cluster().pauseScheduler(each.name()));
        participant = startStore("participant");
        long region = anchor.node().regionOf(KEY).id().value();
        eventually(() -> db.cluster().addPeer(region, participant.node().identity().storeId()));
        eventually(
                () -> db.cluster().transferLeader(region, participant.node().identity().storeId()));
        eventually(() -> db.cluster().removePeer(region, anchor.node().identity().storeId()));
    }

    private StoreServer startStore(String name) {
        StoreOptions options =
                LocalCluster.DEFAULTS
                        .withHeartbeatInterval(Duration.ofMillis(100))
                        .withInitialRegions(new InitialRegions(1, List.of(utf8("m"))));
        return StoreServer.start(
                directory.resolve(name),
                LocalCluster.newAddress(),
                List.of(pd.address()),
                options,
                failures::add);
    }

    @AfterAll
    void stop() {
        db.close();
        anchor.close();
        participant.close();
        pd.close();
        assertThat(failures).isEmpty();
    }

    /** The deletion also shows that the previous test has left no lock. */
    @BeforeEach
    void reset() {
        db.cas().deleteRange(KeyRange.ALL);
        id = UUID.randomUUID();
    }

    private static void eventually(Runnable action) {
        await().atMost(DEADLINE)
                .pollDelay(Duration.ZERO)
                .ignoreExceptions()
                .untilAsserted(action::run);
    }

    private RaftCommand.Write prepare(Bytes key) {
        return new RaftCommand.Write(
                new Command.Prepare(
                        id,
                        ANCHOR,
                        new Command.CasBatch(List.of(new CasStep.Put(key, key, ExpiryChange.KEEP))),
                        List.of(),
                        false));
    }

    private void prepareParticipant() {
        participant.node().regionOf(KEY).propose(prepare(KEY)).join();
    }

    /** Leaves a commit whose participant has stopped before it could learn the decision. */
    private void commitWithoutTheParticipant() {
        anchor.close(); // otherwise the participant would abort
        prepareParticipant();
        participant.close();
        anchor = startStore("anchor");
        assertThat(db.cas().get(ANCHOR)).isEmpty();
        var decide =
                new RaftCommand.Write(
                        new Command.Decide(id, new CommandResult.Committed(1), List.of(KEY)));
        anchor.node()
                .regionOf(ANCHOR)
                .propose(new RaftCommand.Batch(List.of(prepare(ANCHOR), decide)))
                .join();
    }

    private TransactionTable.State state() {
        return anchor.node().regionOf(ANCHOR).stateMachine().transactions().stateOf(id);
    }

    @Test
    void abortsATransactionThatHasNoCoordinator() {
        anchor.node().regionOf(ANCHOR).propose(prepare(ANCHOR)).join();
        prepareParticipant();
        assertThat(db.cas().scan(KeyRange.ALL)).isEmpty();
        assertThat(state()).isEqualTo(TransactionTable.State.ABSENT);
    }

    @Test
    void undecidedCommitDelaysTheSyncOfACacheButNotItsEvents() {
        try (var cache = db.recipes().cache(KEY)) {
            anchor.close();
            prepareParticipant();

            var synced = cache.syncAsync();
            for (int i = 0; i < 20; i++) {
                Bytes other = utf8("z" + i);
                db.cas().put(other, other);
                await().pollInterval(Duration.ofMillis(5))
                        .until(() -> cache.get(other).isPresent());
            }
            assertThat(synced).isNotDone();

            anchor = startStore("anchor");
            synced.join();
        }
    }

    /** The first increment may have committed in its anchor before the second one began. */
    @Test
    void getDoesNotSeeAnIncrementThatHasOvertakenAnUnfinishedOne() {
        anchor.close(); // otherwise the participant would abort
        RegionPeer region = participant.node().regionOf(KEY);
        var memoryRead = new CompletableFuture<Runnable>();
        CompletableFuture<CasGetResponse> get = startGet(region, memoryRead::complete);
        memoryRead.join(); // the get has found no intent
        UUID later = UUID.randomUUID();

        region.propose(prepareIncrement(id, 1)).join();
        region.propose(prepareIncrement(later, 100)).join();
        region.propose(new RaftCommand.Write(new Command.Finish(later, true))).join();
        memoryRead.join().run();
        region.propose(new RaftCommand.Write(new Command.Finish(id, true))).join();

        anchor = startStore("anchor");
        if (!get.join().hasRegionError()) { // a long wait for the intent ends with ServerIsBusy
            assertThat(get.join().getValue().toStringUtf8()).isEqualTo("101");
        }
    }

    private static RaftCommand.Write prepareIncrement(UUID transaction, long delta) {
        var step = new CasStep.Increment(KEY, delta, ExpiryChange.KEEP);
        return new RaftCommand.Write(
                new Command.Prepare(
                        transaction,
                        ANCHOR,
                        new Command.CasBatch(List.of(step)),
                        List.of(),
                        false));
    }

    private CompletableFuture<CasGetResponse> startGet(RegionPeer region, Executor memoryReads) {
        var response = new CompletableFuture<CasGetResponse>();
        participant
                .node()
                .handler()
                .execute(
                        KvMethod.CAS_GET,
                        CasGetRequest.newBuilder()
                                .setContext(
                                        RegionContext.newBuilder()
                                                .setRegionId(region.id().value())
                                                .setRegionEpoch(region.descriptor().getEpoch()))
                                .setKey(ByteString.copyFrom(KEY.unsafeArray()))
                                .build(),
                        new RequestContext() {
                            @Override
                            public CallerIdentity caller() {
                                return CallerIdentity.NODE;
                            }

                            @Override
                            public Executor memoryReadExecutor() {
                                return memoryReads;
                            }
                        },
                        new Responder<>() {
                            @Override
                            public void respond(CasGetResponse result) {
                                response.complete(result);
                            }

                            @Override
                            public void fail(RequestFailure failure) {
                                response.completeExceptionally(new AssertionError(failure));
                            }
                        });
        return response;
    }

    @Test
    void discardsAPrepareThatArrivesAfterTheAbort() {
        prepareParticipant();
        assertThat(db.cas().put(KEY, 0, KEY)).isInstanceOf(CasResult.Swapped.class);
    }

    @Test
    void keepsTheCommitRecordUntilTheParticipantReturns() {
        commitWithoutTheParticipant();
        try (FlareDb impatient = FlareDb.connect(pd.address().toString())) {
            assertThatThrownBy(() ->
                            impatient
                                    .cas()
                                    .batch(
                                            List.of(
                                                    CasOperation.put(ANCHOR, KEY),
                                                    CasOperation.check(KEY.next(), 9))))
                    .isInstanceOf(FlareDbException.class);
        }
        anchor.node()
                .regionOf(ANCHOR)
                .propose(new RaftCommand.ExpireSessions(Long.MAX_VALUE))
                .join();
        assertThat(db.cas().get(ANCHOR).orElseThrow().value()).isEqualTo(ANCHOR);
        assertThat(state()).isEqualTo(TransactionTable.State.COMMITTED);

        participant = startStore("participant");

        assertThat(db.cas().get(KEY)).isPresent();
        eventually(() -> assertThat(state()).isEqualTo(TransactionTable.State.ABSENT));
    }

    @Test
    void noReadBypassesACommitThatIsNotFinished() {
        commitWithoutTheParticipant();
        anchor.close();
        participant = startStore("participant");
        assertThat(db.cas().get(KEY.next())).isEmpty();
        KeyRange range = KeyRange.startingWith(KEY);
        var get = db.cas().async().get(KEY);
        var scan = db.cas().async().scan(range, 1);
        var count = db.cas().async().count(range);
        var batchGet = db.cas().async().batchGet(List.of(KEY));
        var create = db.cas().async().put(KEY, 0, ANCHOR);
        var firstEvent = new CompletableFuture<WatchEvent>();
        var watch =
                db.watches()
                        .async()
                        .watch(
                                range,
                                WatchOptions.DEFAULT.withInitialState(),
                                firstEvent::complete);
        assertThat(db.cas().stale().get(KEY)).isEmpty();

        anchor = startStore("anchor");

        assertThat(get.join()).isPresent();
        assertThat(scan.join()).hasSize(1);
        assertThat(count.join()).isOne();
        assertThat(batchGet.join()).hasSize(1);
        assertThat(create.join()).isInstanceOf(CasResult.Conflict.class);
        assertThat(firstEvent.join()).isInstanceOf(WatchEvent.Put.class);
        watch.join().close();
    }

    @Test
    void batchesNeedNoPlacementDriver() {
        var batch = List.of(CasOperation.put(ANCHOR, KEY), CasOperation.put(KEY, KEY));
        db.cas().batch(batch);
        HostAndPort address = pd.address();
        pd.close();
        try {
            assertThat(db.cas().batch(batch)).isInstanceOf(CasBatchResult.Swapped.class);
        } finally {
            pd =
                    PlacementDriverServer.start(
                            address, directory.resolve("pd"), PdOptions.defaults(), failures::add);
        }
    }
}

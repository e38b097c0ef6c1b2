package io.flaredb.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.proto.kv.CasBatchRequest;
import io.flaredb.proto.kv.CasBatchResponse;
import io.flaredb.proto.kv.CasCheck;
import io.flaredb.proto.kv.CasDelete;
import io.flaredb.proto.kv.CasOperation;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.FlareKvGrpc.FlareKvBlockingStub;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.ResolveWriteResponse;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.FakePdClient;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.TestStores;
import io.flaredb.server.admission.ReadLimits;
import io.flaredb.storage.RegionId;
import io.grpc.StatusRuntimeException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests idempotent writes and CAS batches over a real socket. */
@Timeout(60)
class IdempotentWriteTest {
    private static final ByteString KEY = ByteString.copyFromUtf8("key");
    private static final Duration SESSION_TTL = Duration.ofDays(1);

    @TempDir Path dataDir;
    private final AtomicLong skewMillis = new AtomicLong();
    private GrpcStoreFixture store;
    private FlareKvBlockingStub kv;
    private RegionContext context;

    @BeforeEach
    void start() {
        TimeSource clock =
                new TimeSource(
                        () -> System.currentTimeMillis() + skewMillis.get(),
                        () -> System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(skewMillis.get()));
        StoreOptions options =
                TestStores.DEFAULTS
                        .withHeartbeatInterval(Duration.ofMillis(100))
                        .withSessionTtl(SESSION_TTL)
                        .withEnvironment(ServerEnvironment.DEFAULT.withClock(clock));
        store =
                new GrpcStoreFixture(
                        dataDir, options, ReadLimits.DEFAULT, IdempotentWriteTest::rethrow);
        kv = FlareKvGrpc.newBlockingStub(store.channel());
        context = store.context();
    }

    @AfterEach
    void stop() {
        store.close();
    }

    private static void rethrow(Throwable fatal) {
        throw new AssertionError(fatal);
    }

    private static RequestId id(long sequence) {
        return RequestId.newBuilder()
                .setClientId(-7)
                .setSequence(sequence)
                .setLowestInFlight(1)
                .build();
    }

    private CompareAndSwapResponse swap(RequestId id, long expectedVersion, String value) {
        return kv.compareAndSwap(
                CompareAndSwapRequest.newBuilder()
                        .setContext(context)
                        .setRequestId(id)
                        .setKey(KEY)
                        .setExpectedVersion(expectedVersion)
                        .setValue(ByteString.copyFromUtf8(value))
                        .setWantCurrentValue(true)
                        .build());
    }

    private ResolveWriteResponse resolve(RequestId id) {
        return kv.resolveWrite(
                ResolveWriteRequest.newBuilder().setContext(context).setRequestId(id).build());
    }

    @Test
    void duplicateRequestReturnsOriginalResult() {
        assertThat(swap(id(1), 0, "one").getSwapped().getVersion()).isEqualTo(1);
        assertThat(swap(id(2), 1, "two").getSwapped().getVersion()).isEqualTo(2);
        assertThat(swap(id(1), 0, "one").getSwapped().getVersion()).isEqualTo(1);
        assertThat(swap(id(3), 0, "x").getConflict().getCurrentValue().toStringUtf8())
                .isEqualTo("two");
        var again = swap(id(3), 0, "x").getConflict();
        assertThat(again.getCurrentVersion()).isEqualTo(2);
        assertThat(again.hasCurrentValue()).isFalse();
        assertThat(again.getValueOmitted()).isTrue();
    }

    @Test
    void resolveReturnsOutcomeOrFencesWrite() {
        swap(id(1), 0, "one");
        assertThat(resolve(id(1)).getSwap().getSwapped().getVersion()).isEqualTo(1);
        assertThat(resolve(id(2)).hasNotApplied()).isTrue();
        assertThat(swap(id(2), 1, "two").getRegionError().hasSessionExpired()).isTrue();
        assertThat(resolve(id(2)).hasNotApplied()).isTrue();
        kv.rawPut(
                RawPutRequest.newBuilder()
                        .setContext(context)
                        .setRequestId(id(3))
                        .setKey(KEY)
                        .build());
        assertThat(resolve(id(3)).hasWritten()).isTrue();
    }

    @Test
    void resolveRejectsKeyOutsideRegion(@TempDir Path otherDir) {
        FakePdClient laterKeys = FakePdClient.ofKeysFrom(ByteString.copyFromUtf8("z"));
        try (GrpcStoreFixture other =
                new GrpcStoreFixture(
                        otherDir,
                        laterKeys,
                        TestStores.DEFAULTS,
                        ReadLimits.DEFAULT,
                        IdempotentWriteTest::rethrow)) {
            ResolveWriteRequest request =
                    ResolveWriteRequest.newBuilder()
                            .setContext(other.context())
                            .setRequestId(id(1))
                            .setKey(KEY)
                            .build();

            assertThat(
                            FlareKvGrpc.newBlockingStub(other.channel())
                                    .resolveWrite(request)
                                    .getRegionError()
                                    .hasKeyNotInRegion())
                    .isTrue();
        }
    }

    @Test
    void expiresIdleSessionAndReturnsSessionExpired() {
        swap(id(1), 0, "one");
        expireSessions();
        var rejected = swap(id(1), 0, "one").getRegionError();
        assertThat(rejected.getSessionExpired().getMinSessionStartMs()).isEqualTo(1);
        assertThat(resolve(id(1)).getRegionError().hasSessionExpired()).isTrue();
        RequestId renewed = id(1).toBuilder().setSessionStartMs(1).build();
        assertThat(swap(renewed, 1, "two").getSwapped().getVersion()).isEqualTo(2);
    }

    @Test
    void rejectsSessionStartTooFarInFuture() {
        for (long start : new long[] {tooLate(), 1L << 62, -1}) {
            RequestId late = id(1).toBuilder().setSessionStartMs(start).build();
            assertThatThrownBy(() -> swap(late, 0, "one"))
                    .hasMessageContaining("INVALID_ARGUMENT: session start of the request ID is")
                    .hasMessageContaining("the maximum is ");
            assertThatThrownBy(() -> resolve(late)).hasMessageContaining("INVALID_ARGUMENT");
        }
    }

    @Test
    void acceptsSuccessorOfLatestValidSession() {
        long late = (1L << 47) + System.currentTimeMillis(); // the latest valid start
        swap(id(1).toBuilder().setSessionStartMs(late).build(), 0, "one");
        expireSessions();

        var rejected = swap(id(1), 0, "one").getRegionError().getSessionExpired();
        assertThat(rejected.getMinSessionStartMs()).isEqualTo(late + 1);
        RequestId next = id(1).toBuilder().setSessionStartMs(late + 1).build();
        assertThat(swap(next, 1, "two").getSwapped().getVersion()).isEqualTo(2);
    }

    private static long tooLate() {
        return (1L << 47) + System.currentTimeMillis() + Duration.ofDays(1).toMillis();
    }

    @Test
    void expiresSessionsByTheInjectedClock() {
        swap(id(1), 0, "one");

        expireSessions();

        assertThat(swap(id(1), 0, "one").getRegionError().hasSessionExpired()).isTrue();
    }

    /** Advances the clock repeatedly, because a leader first waits for one TTL. */
    private void expireSessions() {
        var sessions = store.node().regions().iterator().next().stateMachine().sessions();
        Awaitility.await()
                .until(() -> {
                    skewMillis.addAndGet(SESSION_TTL.multipliedBy(2).toMillis());
                    return sessions.idleSinceMillis() == Long.MAX_VALUE;
                });
    }

    @Test
    void rejectsReusedRequestId() {
        swap(id(1), 0, "one");
        assertThatThrownBy(() ->
                        kv.rawPut(
                                RawPutRequest.newBuilder()
                                        .setContext(context)
                                        .setRequestId(id(1))
                                        .setKey(KEY)
                                        .build()))
                .isInstanceOf(StatusRuntimeException.class)
                .hasMessageContaining("INVALID_ARGUMENT")
                .hasMessageContaining("belongs to another request");
    }

    @Test
    void rejectsInvalidRequestId() {
        assertThatThrownBy(() -> swap(id(0), 0, "one"))
                .hasMessageContaining("INVALID_ARGUMENT: request ID sequence is 0");
        assertThatThrownBy(() -> resolve(id(1).toBuilder().setLowestInFlight(2).build()))
                .hasMessageContaining("request ID lowest in-flight sequence is 2");
    }

    private RegionId region() {
        return store.node().regions().iterator().next().id();
    }

    private static CasOperation.Builder on(String key, long expectedVersion) {
        return CasOperation.newBuilder()
                .setKey(ByteString.copyFromUtf8(key))
                .setExpectedVersion(expectedVersion);
    }

    private CasBatchResponse batch(CasOperation.Builder... operations) {
        var request = CasBatchRequest.newBuilder().setContext(context);
        for (CasOperation.Builder operation : operations) {
            request.addOperations(operation);
        }
        return kv.casBatch(request.build());
    }

    @Test
    void appliesBatchAtomically() {
        swap(id(1), 0, "one");
        CasOperation.Builder change = on("key", 1).setSwap(ByteString.copyFromUtf8("two"));
        CasOperation.Builder create = on("new", 0).setSwap(ByteString.EMPTY);
        CasOperation.Builder absent = on("gone", 0).setCheck(CasCheck.getDefaultInstance());
        CasOperation.Builder wrong = on("other", 4).setDelete(CasDelete.getDefaultInstance());
        assertThat(batch(change, create, wrong).getConflict().getVersionsList())
                .containsExactly(1L, 0L, 0L);
        assertThat(batch(change, create, absent).getSwapped().getVersionsList())
                .containsExactly(2L, 1L, 0L);
    }

    @Test
    void rejectsInvalidBatch() {
        assertThatThrownBy(this::batch).hasMessageContaining("batch is empty");
        assertThatThrownBy(() -> batch(on("key", 1)))
                .hasMessageContaining("the operation on key \"key\" has no change");
        CasOperation.Builder check = on("key", 0).setCheck(CasCheck.getDefaultInstance());
        swap(id(1), 0, "one");
        long before = store.node().engine().appliedIndex(region());
        assertThatThrownBy(() -> batch(check, check))
                .hasMessageContaining("INVALID_ARGUMENT: key \"key\" is in the batch twice");
        swap(id(2), 1, "two");
        assertThat(store.node().engine().appliedIndex(region())).isEqualTo(before + 1);
    }

    @Test
    void doesNotLogInvalidIdempotentBatch() {
        swap(id(1), 0, "one");
        long before = store.node().engine().appliedIndex(region());
        CasOperation.Builder check = on("key", 0).setCheck(CasCheck.getDefaultInstance());
        CasBatchRequest request =
                CasBatchRequest.newBuilder()
                        .setContext(context)
                        .setRequestId(id(2))
                        .addOperations(check)
                        .addOperations(check)
                        .build();

        assertThatThrownBy(() -> kv.casBatch(request))
                .hasMessageContaining("INVALID_ARGUMENT: key \"key\" is in the batch twice");

        swap(id(2), 1, "two");
        assertThat(store.node().engine().appliedIndex(region())).isEqualTo(before + 1);
    }
}

package io.flaredb.cluster;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasOperation;
import io.flaredb.client.EmbeddedOptions;
import io.flaredb.client.FlareDb;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.internal.factory.DefaultFlareDb;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.client.typed.Codec;
import io.flaredb.embedded.EmbeddedFlareDb;
import io.flaredb.kv.command.SnapshotHandle;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.CasBatchGetRequest;
import io.flaredb.proto.kv.CasBatchGetResponse;
import io.flaredb.proto.kv.CasScanRequest;
import io.flaredb.proto.kv.CasScanResponse;
import io.flaredb.proto.kv.CountRequest;
import io.flaredb.proto.kv.CountResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.server.cluster.BackendClusterClient;
import io.flaredb.server.cluster.ClusterClient;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Moves a job atomically between two regions, at chosen points between the requests of a read.
 * Every read must find exactly one job.
 */
@Timeout(180)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
class ConsistentReadTest {
    private static final Bytes A = utf8("a");
    private static final Bytes Z = utf8("z");
    private static final Bytes BOUNDARY = utf8("m");
    private static final Bytes JOB = utf8("job");

    /** Two of them exceed a page. */
    private static final Bytes LARGE = Bytes.wrap(new byte[2_200_000]);

    enum Read {
        BATCH_GET,
        SCAN,
        REVERSE_KEYS_ONLY_SCAN,
        TYPED_ASYNC_SCAN,
        FOR_EACH,
        COUNT,
        FORWARDED_BATCH_GET,
        FORWARDED_SCAN,
        FORWARDED_COUNT
    }

    private Timer backendTimer;
    private Backend backend;
    private InterleavingSender sender;
    private FlareDb db;
    private ClusterClient forwarder;
    private CountDownLatch fallbacks;

    @BeforeAll
    void open(@TempDir Path directory) {
        backendTimer = new Timer("test-backend-timer");
        backend = new EmbeddedFlareDb().open(directory, EmbeddedOptions.defaults(), backendTimer);
        backend.splitRegion(BOUNDARY, false, deadline()).join();
    }

    @AfterAll
    void close() {
        backend.close();
        backendTimer.close();
    }

    @BeforeEach
    void connect() {
        fallbacks = new CountDownLatch(0);
        var metrics =
                new ClientMetrics() {
                    @Override
                    public void readRepeated(boolean inSnapshot) {
                        if (inSnapshot) {
                            fallbacks.countDown();
                        }
                    }
                };
        sender = new InterleavingSender(backend);
        db =
                DefaultFlareDb.open(
                        "test-timer",
                        Timer::new,
                        _ -> sender.asBackend(),
                        LocalCluster.CLIENT_OPTIONS.withMetrics(metrics),
                        Deadline::after);
        forwarder =
                new BackendClusterClient(
                        sender.asBackend(),
                        new ForwardingTest.NoRegions(),
                        new Timer("test-timer"));
        db.cas().deleteRange(KeyRange.ALL);
    }

    @AfterEach
    void disconnect() {
        forwarder.close();
        db.close();
        sender.close();
        assertThat(sender.snapshotsReleased).hasValue(sender.snapshotsOpened.get());
    }

    @ParameterizedTest
    @EnumSource
    void readIsRepeatedAfterAWriteBetweenItsRegions(Read read) {
        db.cas().put(A, JOB);
        sender.beforeRead = earlier -> moveJobIf(earlier == 1);

        assertThat(countJobs(read)).isOne();
        assertThat(sender.snapshotsOpened).hasValue(0);
    }

    @ParameterizedTest
    @EnumSource
    void keyThatExistsOnlyBetweenTwoReadsIsDetected(Read read) {
        db.cas().put(read == Read.REVERSE_KEYS_ONLY_SCAN ? A : Z, JOB);
        sender.beforeRead = earlier -> moveJobIf(earlier == 1 || earlier == 2);

        assertThat(countJobs(read)).isOne();
    }

    @ParameterizedTest
    @EnumSource
    void keyThatIsRecreatedBelowAConstantVersionFloorIsDetected(Read read) {
        Bytes first = read == Read.REVERSE_KEYS_ONLY_SCAN ? Z : A;
        db.cas().put(first, JOB);
        db.cas().put(first.next(), JOB);
        db.cas().delete(first.next()); // raises the floor to the job's version
        sender.beforeRead = earlier -> moveJobIf(earlier == 1 || earlier == 2);

        assertThat(countJobs(read)).isOne();
    }

    @ParameterizedTest
    @EnumSource
    void readThatIsAlwaysInvalidatedUsesASnapshot(Read read) {
        db.cas().put(A, JOB);
        sender.beforeRead = _ -> moveJobIf(true);

        assertThat(countJobs(read)).isOne();
        assertThat(sender.snapshotsOpened).hasValue(1);
    }

    @ParameterizedTest
    @EnumSource(names = {"BATCH_GET", "SCAN", "COUNT"})
    void storeOfAnEarlierReleaseCausesTheFallback(Read read) {
        db.cas().put(Z, JOB);
        sender.responseFilter = ConsistentReadTest::withoutValidationFields;
        sender.beforeRead = earlier -> moveJobIf(earlier == 1 || earlier == 2);

        assertThat(countJobs(read)).isOne();
        assertThat(sender.snapshotsOpened).hasValue(1);
    }

    @ParameterizedTest
    @EnumSource(names = {"BATCH_GET", "SCAN", "COUNT"})
    void validationByAStoreOfAnEarlierReleaseProvesNothing(Read read) {
        db.cas().put(Z, JOB);
        sender.beforeRead =
                earlier -> {
                    moveJobIf(earlier == 1 || earlier == 2);
                    if (earlier == 2) {
                        sender.responseFilter = ConsistentReadTest::withoutValidationFields;
                    }
                };

        assertThat(countJobs(read)).isOne();
    }

    @ParameterizedTest
    @EnumSource(names = {"BATCH_GET", "SCAN", "COUNT"})
    void validationCoversTheKeysThatASplitHasMoved(Read read) {
        Bytes split = utf8("0");
        db.cas().put(Z, JOB);
        sender.beforeRead =
                earlier -> {
                    if (earlier == 2) {
                        db.cluster().splitRegion(split);
                    }
                    moveJobIf(earlier == 1);
                };
        try {
            assertThat(countJobs(read)).isOne();
        } finally {
            var regions = db.cluster().regions();
            LocalCluster.merge(db, regions.get(0).id(), regions.get(1).id());
        }
    }

    @Test
    void pagesOfOneRegionAreValidatedWithoutValues() {
        Bytes last = utf8("b");
        db.cas().put(A, LARGE);
        db.cas().put(last, LARGE);
        sender.beforeRead =
                earlier -> {
                    if (earlier == 1) {
                        db.cas()
                                .batch(
                                        List.of(
                                                CasOperation.put(A, JOB),
                                                CasOperation.put(last, JOB)));
                    }
                };
        assertThat(db.cas().scan(new KeyRange(A, BOUNDARY), 10))
                .extracting(entry -> entry.value().size())
                .containsExactly(JOB.size(), JOB.size());

        db.cas().put(A, LARGE);
        db.cas().put(last, LARGE);
        assertThat(db.cas().batchGet(List.of(A, last))).hasSize(2);
        assertThat(((CasBatchGetResponse) sender.responses.getLast()).getEntriesList())
                .singleElement()
                .matches(entry -> entry.getValue().isEmpty() && entry.getVersion() > 0);
    }

    @Test
    void onePageTakesOneRequest() {
        KeyRange range = new KeyRange(A, BOUNDARY);
        sender.beforeRead = _ -> db.cas().put(A, JOB);

        assertThat(db.cas().batchGet(List.of(A, utf8("b")))).hasSize(1);
        assertThat(db.cas().scan(KeyRange.ALL, 1)).hasSize(1);
        assertThat(db.cas().count(range)).isOne();
        db.cas().forEach(range, ScanOptions.DEFAULT, _ -> {});

        assertThat(sender.responses)
                .hasSize(4)
                .contains(CountResponse.newBuilder().setCount(1).build());
    }

    @Test
    void updatesDoNotInvalidateACount() {
        sender.beforeRead = _ -> db.cas().put(A, JOB);

        assertThat(db.cas().count(KeyRange.ALL)).isOne();
        assertThat(sender.responses).hasSize(3);
    }

    @Test
    void staleReadsAndCursorsAreNotValidated() {
        sender.beforeRead = _ -> db.cas().put(A, JOB);

        assertThat(db.cas().stale().scan(KeyRange.ALL, 10)).hasSize(1);
        assertThat(db.cas().scan(KeyRange.ALL).iterator()).toIterable().hasSize(1);
        assertThat(sender.responses).hasSize(4);
    }

    @Test
    void readFailsIfItNeedsASnapshotThatIsUnavailable() {
        db.cas().put(A, JOB);
        sender.beforeRead = _ -> moveJobIf(true);
        sender.beforeSnapshot =
                () -> CompletableFuture.failedFuture(new UnavailableException("the PD is down"));

        assertThatThrownBy(() -> db.cas().count(KeyRange.ALL))
                .isInstanceOf(UnavailableException.class)
                .hasMessageContainingAll("needs a snapshot", "the PD is down");
    }

    @Test
    void readRetriesWhileTooManySnapshotsAreOpen() {
        AtomicBoolean rejected = new AtomicBoolean();
        sender.responseFilter = ConsistentReadTest::withoutValidationFields;
        sender.beforeSnapshot =
                () ->
                        rejected.getAndSet(true)
                                ? InterleavingSender.proceed()
                                : CompletableFuture.failedFuture(
                                        new RequestRejectedException(
                                                "too many snapshots are open"));

        assertThat(db.cas().count(KeyRange.ALL)).isZero();
        assertThat(rejected).isTrue();
    }

    @Test
    void concurrentReadersShareASnapshot() throws InterruptedException {
        int readers = 4 * SnapshotHandle.MAX_PER_USER;
        CompletableFuture<Boolean> gate = new CompletableFuture<>();
        fallbacks = new CountDownLatch(readers);
        sender.responseFilter = ConsistentReadTest::withoutValidationFields;
        sender.beforeSnapshot = () -> gate;
        var counts =
                Stream.generate(() -> db.cas().async().count(KeyRange.ALL)).limit(readers).toList();
        fallbacks.await();
        gate.complete(true);

        assertThat(counts.stream().map(CompletableFuture::join)).containsOnly(0L);
        assertThat(sender.snapshotsOpened).hasValueLessThan(SnapshotHandle.MAX_PER_USER);
    }

    @Test
    void scanThatOutgrowsItsSnapshotIsRepeated() {
        Bytes split = utf8("x");
        db.cluster().splitRegion(split);
        db.cas().put(utf8("n"), JOB);
        db.cas().put(Z, JOB);
        sender.responseFilter = ConsistentReadTest::withoutValidationFields;
        sender.beforeSnapshot = () -> db.cas().async().delete(utf8("n"));
        try {
            assertThat(db.cas().scan(KeyRange.ALL, 1))
                    .extracting(VersionedEntry::key)
                    .containsExactly(Z);
        } finally {
            var regions = db.cluster().regions();
            LocalCluster.merge(db, regions.get(1).id(), regions.get(2).id());
        }
    }

    @Test
    void forEachStreamsALargeResultFromASnapshot() {
        List<Bytes> keys = List.of(A, utf8("b"), Z);
        keys.forEach(key -> db.cas().put(key, LARGE));
        List<Bytes> seen = new ArrayList<>();

        db.cas()
                .forEach(
                        KeyRange.ALL,
                        ScanOptions.DEFAULT,
                        entry -> {
                            seen.add(entry.key());
                            db.cas().delete(Z);
                        });

        assertThat(seen).isEqualTo(keys);
        assertThat(sender.snapshotsOpened).hasValue(1);
    }

    private void moveJobIf(boolean condition) {
        if (condition) {
            var atA = db.cas().get(A);
            long version = atA.or(() -> db.cas().get(Z)).orElseThrow().version();
            db.cas()
                    .batch(
                            List.of(
                                    CasOperation.delete(atA.isPresent() ? A : Z, version),
                                    CasOperation.put(atA.isPresent() ? Z : A, JOB)));
        }
    }

    private long countJobs(Read read) {
        return switch (read) {
            case BATCH_GET -> db.cas().batchGet(List.of(utf8("!"), A, Z)).size();
            case SCAN -> db.cas().scan(KeyRange.ALL, 10).size();
            case REVERSE_KEYS_ONLY_SCAN -> {
                var options = ScanOptions.DEFAULT.withReverse(true).withKeysOnly(true);
                yield db.cas().async().scan(KeyRange.ALL, options).join().size();
            }
            case TYPED_ASYNC_SCAN ->
                    db.typed("", Codec.STRING).async().scan(ScanOptions.DEFAULT).join().size();
            case FOR_EACH -> {
                List<VersionedEntry> entries = new ArrayList<>();
                db.cas().forEach(KeyRange.ALL, ScanOptions.DEFAULT, entries::add);
                yield entries.size();
            }
            case COUNT -> db.cas().count(KeyRange.ALL);
            case FORWARDED_BATCH_GET -> {
                var keys = List.of(copyFromUtf8("a"), copyFromUtf8("z"));
                var request = CasBatchGetRequest.newBuilder().addAllKeys(keys).build();
                yield forward(KvMethod.CAS_BATCH_GET, request).getEntriesCount();
            }
            case FORWARDED_SCAN ->
                    forward(KvMethod.CAS_SCAN, CasScanRequest.newBuilder().setLimit(10).build())
                            .getEntriesCount();
            case FORWARDED_COUNT ->
                    forward(KvMethod.CAS_COUNT, CountRequest.getDefaultInstance()).getCount();
        };
    }

    private <Q, R> R forward(KvMethod<Q, R> method, Q request) {
        return forwarder
                .send(
                        method,
                        request,
                        RegionContext.getDefaultInstance(),
                        new UnlimitedPage(),
                        deadline())
                .join();
    }

    private static Deadline deadline() {
        return Deadline.after(LocalCluster.CLIENT_OPTIONS.timeout());
    }

    private static Object withoutValidationFields(Object response) {
        return switch (response) {
            case CasScanResponse scan -> scan.toBuilder().clearVersionFloor().build();
            case CasBatchGetResponse get -> get.toBuilder().clearVersionFloor().build();
            default -> ((CountResponse) response).toBuilder().clearVersions().build();
        };
    }

    private static final class UnlimitedPage implements ClusterClient.PageLimit {
        @Override
        public boolean fits(long sizeBytes) {
            return true;
        }

        @Override
        public boolean tryContinue(long heldBytes) {
            return true;
        }
    }
}

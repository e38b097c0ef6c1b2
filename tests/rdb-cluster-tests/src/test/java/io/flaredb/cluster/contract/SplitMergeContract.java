package io.flaredb.cluster.contract;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.KeyValue;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.backup.BackupInfo;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.lease.LeaseSummary;
import io.flaredb.client.recipe.HeldLock;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.cluster.LocalCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.IntConsumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Requests through splits and merges. Each test starts with one region. */
@Timeout(300)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
abstract class SplitMergeContract {
    private static final Duration HOUR = Duration.ofHours(1);
    private static final List<Bytes> KEYS =
            Stream.of("a", "f", "k", "p", "u", "z").map(Bytes::utf8).toList();
    private static final List<Bytes> BOUNDARIES =
            Stream.of("p", "c", "x").map(Bytes::utf8).toList();

    FlareDb db;

    /** Changes the regions. If it is another client, the routes of {@link #db} become outdated. */
    FlareDb admin;

    @BeforeEach
    void reset() {
        LocalCluster.mergeAll(admin);
        db.raw().deleteRange(KeyRange.ALL);
        db.cas().deleteRange(KeyRange.ALL);
    }

    @Test
    void rejectsBadInputWithoutAChange() {
        Cluster cluster = admin.cluster();
        long middle = cluster.splitRegion(utf8("g"));
        long last = cluster.splitRegion(utf8("p"));
        List<RegionInfo> before = cluster.regions();
        long first = before.getFirst().id();

        assertInvalid(
                () -> cluster.splitRegion(utf8("g")), "already the start of region " + middle);
        assertInvalid(() -> cluster.splitRegion(Bytes.EMPTY), "empty");
        assertInvalid(() -> cluster.mergeRegions(first, last), "not neighbors");
        assertInvalid(() -> cluster.mergeRegions(first, first), "itself");
        assertInvalid(() -> cluster.mergeRegions(first, 999_999), "region 999999 does not exist");

        assertThat(cluster.regions())
                .extracting(RegionInfo::epoch)
                .isEqualTo(before.stream().map(RegionInfo::epoch).toList());
        assertThat(LocalCluster.merge(admin, last, middle)).isEqualTo(middle);
        assertThat(cluster.regions()).extracting(RegionInfo::id).containsExactly(first, middle);
    }

    private static void assertInvalid(Runnable call, String message) {
        assertThatThrownBy(call::run)
                .isInstanceOf(InvalidRequestException.class)
                .hasMessageContaining(message);
    }

    @Test
    void readsWithOutdatedRoutesSkipNothing() {
        db.raw().batchPut(entries("", utf8("v")));
        List<Supplier<Iterable<?>>> reads =
                List.of(
                        () -> db.raw().scan(KeyRange.ALL),
                        () -> db.raw().scan(KeyRange.ALL, ScanOptions.DEFAULT.withReverse(true)),
                        () -> db.raw().batchGet(KEYS).keySet(),
                        () -> db.raw().stale().scan(KeyRange.ALL));
        for (var read : reads) {
            afterSplitAndMerge(() -> assertThat(read.get()).hasSameSizeAs(KEYS));
        }
    }

    @Test
    void transactionWithOutdatedRoutesCommits() {
        admin.cluster().splitRegion(utf8("b"));
        KEYS.forEach(key -> db.cas().put(key, utf8("0")));
        incrementAll();

        afterSplitAndMerge(this::incrementAll);

        assertThat(db.cas().scan(KeyRange.ALL))
                .extracting(VersionedEntry::value)
                .containsOnly(utf8("3"));
    }

    @Test
    void leaseIsCheckedAfterItHasMoved() {
        LeaseId lease = db.leases().grantUnmanaged(HOUR);
        Bytes key = Bytes.wrap(new byte[1]);
        admin.cluster().splitRegion(lease.bytes());

        db.cas().put(key, key, Expiry.lease(lease));
        assertThat(db.leases().renew(lease)).isEqualTo(HOUR);
        db.leases().revoke(lease);

        assertThat(db.cas().get(key)).isEmpty();
        assertThatThrownBy(() -> db.cas().put(key, key, Expiry.lease(lease)))
                .isInstanceOf(LeaseEndedException.class);
    }

    @Test
    @Tag("ci")
    void lockIsHandedOverAcrossARegionBoundary() throws Exception {
        Bytes name = utf8("lock");
        HeldLock first = db.recipes().lock(name, HOUR).acquire();
        var waiting = admin.recipes().lock(name, HOUR).async().acquire();
        await().atMost(Duration.ofMinutes(1)).until(() -> db.cas().count(KeyRange.ALL) == 2);
        admin.cluster().splitRegion(name.next());

        assertThat(first.isHeld()).isTrue();
        first.close();

        try (HeldLock second = waiting.get()) {
            assertThat(second.token()).isGreaterThan(first.token());
        }
    }

    @Test
    @Tag("ci")
    void mixedWorkloadHasNoFailureUnderContinuousSplitsAndMerges() {
        KEYS.forEach(key -> db.cas().put(key, utf8("0")));
        runUnderSplitsAndMerges(
                List.of(
                        this::writeReadAndDelete,
                        this::attachAndRevoke,
                        _ -> readSnapshot(),
                        round -> assertThat(incrementAll()).containsOnly(round - 1),
                        round ->
                                assertThat(db.cas().increment(utf8("q/count"), 1).value())
                                        .isEqualTo(round),
                        _ -> assertThat(db.cluster().health().problems()).isEmpty()));
    }

    @Test
    @Tag("ci")
    void backupIsCompleteAndConsistentUnderContinuousSplitsAndMerges(@TempDir Path directory) {
        KEYS.forEach(key -> db.cas().put(key, utf8("0")));
        db.raw().batchPut(entries("", utf8("v")));
        List<Path> backups = new ArrayList<>();

        runUnderSplitsAndMerges(
                List.of(
                        _ -> incrementAll(),
                        round -> {
                            backups.add(directory.resolve("backup" + round));
                            BackupInfo backup = db.backups().create(backups.getLast());
                            assertThat(backup.rawKeys()).isEqualTo(KEYS.size());
                            assertThat(backup.casKeys()).isEqualTo(KEYS.size());
                        }));

        try (FlareDb restored =
                FlareDb.openEmbedded(directory.resolve("restored"), LocalCluster.CLIENT_OPTIONS)) {
            restored.backups().restore(backups.get(backups.size() / 2));
            assertThat(restored.cas().scan(KeyRange.ALL))
                    .hasSameSizeAs(KEYS)
                    .extracting(VersionedEntry::value)
                    .containsOnly(restored.cas().get(KEYS.getFirst()).orElseThrow().value());
        }
    }

    /** Repeats each workload on its own thread, with round numbers from 1. */
    void runUnderSplitsAndMerges(List<IntConsumer> workloads) {

        try (ExecutorService threads = Executors.newCachedThreadPool()) {
            var changes =
                    CompletableFuture.runAsync(
                            () -> IntStream.range(0, 5).forEach(_ -> afterSplitAndMerge(() -> {})),
                            threads);
            workloads.stream()
                    .map(each ->
                            CompletableFuture.runAsync(
                                    () ->
                                            IntStream.iterate(
                                                            1,
                                                            _ -> !changes.isDone(),
                                                            round -> round + 1)
                                                    .forEach(each),
                                    threads))
                    .toList()
                    .forEach(CompletableFuture::join);
            changes.join();
        }
    }

    private void writeReadAndDelete(int round) {
        Map<Bytes, Bytes> entries = entries("", utf8("v" + round));
        db.raw().batchPut(entries);
        assertThat(db.raw().batchGet(KEYS)).isEqualTo(entries);
        assertThat(db.raw().count(KeyRange.ALL)).isEqualTo(KEYS.size());
        assertThat(db.raw().scan(KeyRange.ALL, 10)).extracting(KeyValue::key).isEqualTo(KEYS);
        assertThat(db.raw().scan(KeyRange.ALL, ScanOptions.DEFAULT.withReverse(true)))
                .extracting(KeyValue::key)
                .isEqualTo(KEYS.reversed());
        db.raw().deleteRange(KeyRange.ALL);
        assertThat(db.raw().get(KEYS.getLast())).isEmpty();
        assertThat(db.raw().count(KeyRange.ALL)).isZero();
    }

    private void attachAndRevoke(int round) {
        LeaseId lease = db.leases().grantUnmanaged(HOUR);
        Set<Bytes> keys = entries("/leased" + round, Bytes.EMPTY).keySet();
        assertThat(
                        db.cas()
                                .batch(
                                        keys.stream()
                                                .map(key ->
                                                        CasOperation.swap(
                                                                key, 0, key, Expiry.lease(lease)))
                                                .toList()))
                .isInstanceOf(CasBatchResult.Swapped.class);
        assertThat(db.leases().renew(lease)).isEqualTo(HOUR);
        assertThat(db.leases().inspect(lease).orElseThrow().keys())
                .containsExactlyInAnyOrderElementsOf(keys);
        assertThat(db.leases().list(null, null, 100))
                .extracting(LeaseSummary::id)
                .containsOnlyOnce(lease);
        assertThat(db.leases().find(lease.toString().substring(0, 31), 100))
                .extracting(LeaseSummary::id)
                .containsExactly(lease);
        db.leases().revoke(lease);
        assertThat(db.cas().batchGet(keys)).isEmpty();
    }

    private void readSnapshot() {
        try (Snapshot snapshot = db.snapshot()) {
            Bytes first = snapshot.get(KEYS.getFirst()).orElseThrow().value();
            snapshot.renew();
            assertThat(snapshot.batchGet(KEYS).values())
                    .hasSameSizeAs(KEYS)
                    .extracting(VersionedValue::value)
                    .containsOnly(first);
        }
    }

    /** Returns the previous values. */
    private List<Integer> incrementAll() {
        List<Integer> before = new ArrayList<>();
        db.transaction(tx -> {
            before.clear();
            tx.batchGet(KEYS)
                    .forEach((key, current) -> {
                        before.add(Integer.parseInt(current.value().utf8()));
                        tx.put(key, utf8(String.valueOf(before.getLast() + 1)));
                    });
            return true;
        });
        return before;
    }

    private void afterSplitAndMerge(Runnable action) {
        BOUNDARIES.forEach(admin.cluster()::splitRegion);
        action.run();
        LocalCluster.mergeAll(admin);
        action.run();
    }

    private static Map<Bytes, Bytes> entries(String suffix, Bytes value) {
        return KEYS.stream().collect(Collectors.toMap(key -> key.concat(utf8(suffix)), _ -> value));
    }
}

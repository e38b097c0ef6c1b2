package io.flaredb.cluster.contract;

import static io.flaredb.bytes.Bytes.utf8;
import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.transaction.Transaction;
import io.flaredb.client.typed.Codec;
import io.flaredb.client.typed.TypedEntry;
import io.flaredb.client.typed.TypedKv;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.cluster.LocalCluster;
import io.flaredb.server.InitialRegions;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Transactions and batches on three regions, split at "h" and "p". The tests of a class share one
 * store.
 */
@Timeout(120)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
abstract class TransactionContract {
    private static final Bytes A = utf8("a");
    private static final Bytes M = utf8("m");
    private static final Bytes Z = utf8("z");

    private LocalCluster cluster;
    FlareDb db;

    abstract FlareDb open(LocalCluster cluster, Path dataDir);

    @BeforeAll
    void start(@TempDir Path dataDir) {
        cluster =
                LocalCluster.start(
                        dataDir,
                        LocalCluster.DEFAULTS.withInitialRegions(
                                new InitialRegions(1, List.of(utf8("h"), utf8("p")))));
        db = open(cluster, dataDir);
    }

    @AfterAll
    void stop() {
        db.close();
        cluster.close();
    }

    @BeforeEach
    void reset() {
        db.cas().deleteRange(KeyRange.ALL);
    }

    private long commit(Consumer<Transaction> body) {
        return db.runTransaction(body);
    }

    /** Returns the number of runs if another write follows the first. */
    private int runsWith(Consumer<Transaction> body, Runnable interference) {
        AtomicInteger runs = new AtomicInteger();
        commit(tx -> {
            body.accept(tx);
            if (runs.incrementAndGet() == 1) {
                onAnotherThread(interference);
            }
        });
        return runs.get();
    }

    private List<Bytes> storedKeys() {
        return keys(db.cas().scan(KeyRange.ALL, 100));
    }

    private static List<Bytes> keys(List<VersionedEntry> entries) {
        return entries.stream().map(VersionedEntry::key).toList();
    }

    private String stored(Bytes key) {
        return db.cas().get(key).orElseThrow().value().utf8();
    }

    @Test
    void incrementConflictsOnlyIfItsKeyIsAlsoRead() {
        Runnable other = () -> db.cas().increment(Z, 10);
        assertThat(
                        runsWith(
                                tx -> {
                                    tx.get(A);
                                    tx.increment(Z, 1);
                                },
                                other))
                .isEqualTo(1);
        assertThat(
                        runsWith(
                                tx -> {
                                    tx.increment(Z, 1);
                                    tx.get(Z);
                                },
                                other))
                .isEqualTo(2);
        assertThat(
                        runsWith(
                                tx -> {
                                    tx.get(Z);
                                    tx.increment(Z, 1);
                                },
                                other))
                .isEqualTo(2);
        assertThat(
                        runsWith(
                                tx -> {
                                    tx.increment(Z, 1);
                                    tx.scan(KeyRange.ALL);
                                },
                                other))
                .isEqualTo(2);
        assertThat(stored(Z)).isEqualTo("44");
    }

    @Test
    void readsSeeTheIncrementsBeforeThem() {
        TypedKv<Long> counters = db.typed("", Codec.LONG);
        counters.put("a", 10L);
        counters.put("z", 20L);
        commit(tx -> {
            var view = counters.in(tx);
            List.of("a", "a", "m", "z").forEach(key -> view.increment(key, 1));
            assertThat(keys(tx.scan(KeyRange.ALL, ScanOptions.DEFAULT.withKeysOnly(true))))
                    .containsExactly(A, M, Z);
            assertThat(view.scan(ScanOptions.DEFAULT.withLimit(2)))
                    .extracting(TypedEntry::value)
                    .containsExactly(12L, 1L);
            assertThat(view.batchGet(List.of("z", "m")).values())
                    .extracting(TypedEntry::value)
                    .containsExactly(21L, 1L);
        });
        long seen =
                db.transactionAsync(
                                tx -> {
                                    tx.increment(A, 1);
                                    var read = counters.in(tx).get("a");
                                    tx.increment(A, 100);
                                    return read;
                                })
                        .join()
                        .value()
                        .orElseThrow()
                        .value();

        assertThat(seen).isEqualTo(13);
        assertThat(counters.scan()).extracting(TypedEntry::value).containsExactly(113L, 1L, 21L);
    }

    @Test
    void incrementsCombineWithPutsAndDeletes() {
        List.of(A, M, Z)
                .forEach(key -> db.cas().put(key, utf8("50"), Expiry.after(Duration.ofHours(1))));
        commit(tx -> {
            tx.put(A, utf8("7"), Expiry.keep());
            tx.increment(A, 1);
            tx.delete(M);
            tx.increment(M, -2);
            tx.increment(Z, 1);
        });
        assertThat(db.cas().scan(KeyRange.ALL))
                .extracting(entry -> entry.value().utf8() + " " + entry.ttl().isPresent())
                .containsExactly("8 true", "-2 false", "51 true");
        commit(tx -> {
            tx.increment(A, 1);
            tx.put(A, A);
            tx.increment(M, 1);
            tx.delete(M);
        });
        assertThat(storedKeys()).containsExactly(A, Z);
        assertThat(stored(A)).isEqualTo("a");
    }

    @Test
    void failedIncrementWritesNothingInAnyRegion() {
        for (String invalid : List.of("x", "01", Long.toString(Long.MAX_VALUE))) {
            for (Bytes key : List.of(A, Z)) {
                db.cas().deleteRange(KeyRange.ALL);
                db.cas().put(key, utf8(invalid));
                for (Consumer<Transaction> first :
                        List.<Consumer<Transaction>>of(tx -> {}, tx -> tx.get(key))) {
                    assertThatThrownBy(() ->
                                    commit(tx -> {
                                        first.accept(tx);
                                        tx.put(M, M);
                                        tx.increment(A, 1);
                                        tx.increment(Z, 1);
                                    }))
                            .isInstanceOf(InvalidRequestException.class)
                            .hasMessageContaining("cannot increment key " + key);
                }
                assertThat(storedKeys()).containsExactly(key);
                assertThat(stored(key)).isEqualTo(invalid);
            }
        }
    }

    @Test
    void concurrentIncrementsGiveWatchersEverySumAndStopAtTheLimit() throws InterruptedException {
        for (long start : new long[] {0, Long.MAX_VALUE - 10}) {
            long version = db.cas().put(Z, utf8(Long.toString(start)));
            BlockingQueue<WatchEvent> events = new LinkedBlockingQueue<>();
            try (Watch _ = db.watches().watch(Z, WatchOptions.DEFAULT, events::add)) {
                var commits =
                        IntStream.range(0, 20)
                                .mapToObj(i ->
                                        db.transactionAsync(
                                                        tx -> {
                                                            tx.put(utf8("a" + start + "/" + i), A);
                                                            tx.increment(Z, 1);
                                                            return CompletableFuture
                                                                    .completedFuture(true);
                                                        })
                                                .handle((result, error) -> error))
                                .toList();
                int expected = start == 0 ? 20 : 10;
                assertThat(commits.stream().map(CompletableFuture::join).filter(Objects::nonNull))
                        .hasSize(20 - expected)
                        .allSatisfy(error ->
                                assertThat(error).hasMessageContaining("cannot increment"));
                assertThat(db.cas().count(KeyRange.startingWith(utf8("a" + start))))
                        .isEqualTo(expected);
                for (int i = 1; i <= expected; i++) {
                    var put = (WatchEvent.Put) events.take();
                    assertThat(put.value().utf8()).isEqualTo(Long.toString(start + i));
                    assertThat(put.version()).isEqualTo(version + i);
                }
            }
        }
    }

    @Test
    void batchAcrossRegionsAppliesAllOrNothingAndReportsEveryVersion() {
        long m = db.cas().put(M, M);
        assertThat(
                        db.cas()
                                .batch(
                                        List.of(
                                                CasOperation.put(M, A),
                                                CasOperation.check(Z, 5),
                                                CasOperation.put(A, A))))
                .isEqualTo(new CasBatchResult.Conflict(Map.of(M, m, Z, 0L, A, 0L)));
        assertThat(storedKeys()).containsExactly(M);

        var result =
                db.cas()
                        .batch(
                                List.of(
                                        CasOperation.swap(Z, 0, Z),
                                        CasOperation.delete(M, m),
                                        CasOperation.put(A, A)));

        assertThat(result)
                .isEqualTo(
                        new CasBatchResult.Swapped(
                                Map.of(
                                        Z,
                                        db.cas().get(Z).orElseThrow().version(),
                                        M,
                                        0L,
                                        A,
                                        db.cas().get(A).orElseThrow().version())));
        assertThat(storedKeys()).containsExactly(A, Z);
    }

    @Test
    void commitTimestampsComeFromTheOracle() {
        assertThat(
                        List.of(
                                db.tso().next(),
                                commit(tx -> tx.put(Z, Z)),
                                commit(tx -> tx.get(Z)),
                                commit(_ -> {}),
                                db.tso().next()))
                .isSorted()
                .doesNotHaveDuplicates();
    }

    @Test
    void readsItsOwnWritesWhichOthersDoNotSee() {
        db.cas().put(A, A);
        db.cas().put(M, M);
        commit(tx -> {
            tx.delete(A);
            tx.put(Z, Z);
            assertThat(tx.get(A)).isEmpty();
            assertThat(tx.get(Z)).contains(new VersionedValue(0, Z));
            assertThat(tx.batchGet(List.of(Z, A, M)).keySet()).containsExactly(Z, M);
            assertThat(keys(tx.scan(KeyRange.ALL, 1))).containsExactly(M);
            assertThat(keys(tx.scan(KeyRange.ALL, ScanOptions.DEFAULT.withReverse(true))))
                    .containsExactly(Z, M);
            assertThat(storedKeys()).containsExactly(A, M);
        });
        assertThat(storedKeys()).containsExactly(M, Z);
    }

    /** A body must not write beside its transaction, so a competing write needs its own thread. */
    static void onAnotherThread(Runnable write) {
        CompletableFuture.runAsync(write, task -> Thread.ofPlatform().start(task)).join();
    }

    @Test
    void rerunsIfAKeyThatItOnlyReadIsCreatedOrChanged() {
        for (int i = 0; i < 2; i++) {
            assertThat(
                            runsWith(
                                    tx -> tx.put(A, utf8(tx.get(Z).toString())),
                                    () -> db.cas().put(Z, Z)))
                    .isEqualTo(2);
        }
        assertThat(runsWith(tx -> tx.delete(Z), () -> db.cas().put(Z, Z))).isOne();
    }

    @Test
    void rerunsAfterAnyChangeInAScannedRange() {
        Consumer<Transaction> scan = tx -> tx.scan(KeyRange.ALL);
        assertThat(runsWith(scan, () -> db.cas().put(M, M))).isEqualTo(2);
        assertThat(runsWith(scan, () -> db.cas().put(M, M))).isEqualTo(2);
        assertThat(runsWith(scan, this::reset)).isEqualTo(2);
    }

    @Test
    void limitedScanConflictsOnlyUpToItsLastEntry() {
        db.cas().put(M, M);
        assertThat(runsWith(tx -> tx.scan(KeyRange.ALL, 1), () -> db.cas().put(M.next(), M)))
                .isOne();
        assertThat(runsWith(tx -> tx.scan(KeyRange.ALL, 1), () -> db.cas().put(A, A))).isEqualTo(2);
        Consumer<Transaction> last =
                tx -> tx.scan(KeyRange.ALL, ScanOptions.DEFAULT.withReverse(true).withLimit(1));
        assertThat(runsWith(last, () -> db.cas().put(M, M))).isOne();
        assertThat(runsWith(last, () -> db.cas().put(Z, Z))).isEqualTo(2);
    }

    @Test
    void retriesAnExceptionThatInconsistentReadsHaveCaused() {
        AtomicInteger runs = new AtomicInteger();
        commit(tx -> {
            boolean first = tx.get(A).isPresent();
            if (runs.incrementAndGet() == 1) {
                onAnotherThread(() ->
                        db.cas().batch(List.of(CasOperation.put(A, A), CasOperation.put(Z, Z))));
            }
            assertThat(tx.get(Z).isPresent()).isEqualTo(first);
        });
        assertThat(runs).hasValue(2);
    }

    /** Each key names the next one. The two states have no cycle, but a mix of them has. */
    @ParameterizedTest
    @ValueSource(strings = {"get", "batchGet", "scan", "get after scan", "catch"})
    void runsABodyAgainThatInconsistentReadsHaveSentIntoALoop(String how) {
        db.cas().batch(List.of(CasOperation.put(A, M), CasOperation.put(Z, A)));
        AtomicInteger runs = new AtomicInteger();
        AtomicInteger reads = new AtomicInteger();

        commit(tx -> {
            runs.incrementAndGet();
            Bytes afterZ = tx.scan(new KeyRange(Z, Z.next()), 1).getFirst().value();
            for (Bytes key = Z; !key.equals(M); ) {
                assertThat(reads.incrementAndGet()).isLessThan(500);
                try {
                    key =
                            switch (how) {
                                case "batchGet" ->
                                        requireNonNull(tx.batchGet(List.of(key)).get(key)).value();
                                case "get after scan" ->
                                        key.equals(Z) ? afterZ : tx.get(key).orElseThrow().value();
                                case "scan" ->
                                        key.equals(Z)
                                                ? afterZ
                                                : tx.scan(new KeyRange(key, key.next()), 1)
                                                        .getFirst()
                                                        .value();
                                default -> tx.get(key).orElseThrow().value();
                            };
                } catch (UnavailableException e) {
                    if (!how.equals("catch")) {
                        throw e;
                    }
                    return;
                }
                if (reads.get() == 1) {
                    onAnotherThread(() ->
                            db.cas()
                                    .batch(
                                            List.of(
                                                    CasOperation.put(A, Z),
                                                    CasOperation.put(Z, M))));
                }
            }
        });

        assertThat(runs).hasValue(2);
        assertThat(reads).hasValueLessThan(500);
    }

    @Test
    void runsABodyOnceThatKeepsReadingUnchangedKeys() {
        db.cas().put(A, A);
        assertThat(
                        runsWith(
                                tx -> {
                                    tx.scan(new KeyRange(A, M), 10);
                                    tx.put(Z, Z);
                                    for (int i = 0; i < 300; i++) {
                                        tx.batchGet(List.of(A, M, Z));
                                    }
                                },
                                () -> {}))
                .isOne();
    }

    @Test
    void readAfterAPutShowsTheExpiryThatTheKeyKeeps() {
        LeaseId lease = db.leases().grantUnmanaged(Duration.ofHours(1));
        db.cas().put(A, A, Expiry.after(Duration.ofHours(1)));
        db.cas().put(M, M, Expiry.lease(lease));
        db.cas().put(Z, Z);
        commit(tx -> {
            tx.put(A, Z, Expiry.keep());
            tx.put(M, Z, Expiry.keep());
            tx.put(Z, Z, Expiry.afterIfCreated(Duration.ofHours(1)));

            assertThat(tx.scan(KeyRange.ALL, 3))
                    .map(entry -> entry.ttl().isPresent())
                    .containsExactly(true, false, false);
            assertThat(tx.get(A).orElseThrow().ttl()).isPresent();
            assertThat(requireNonNull(tx.batchGet(List.of(M)).get(M)).lease()).contains(lease);
            assertThat(tx.get(Z).orElseThrow().ttl()).isEmpty();
        });
    }

    @Test
    void throwsTheExceptionOfAConsistentRunAndWritesNothing() {
        var failure = new IllegalStateException("insufficient funds");
        assertThatThrownBy(() ->
                        commit(tx -> {
                            tx.batchGet(List.of(A, Z));
                            tx.put(A, A);
                            throw failure;
                        }))
                .isSameAs(failure);
        assertThat(storedKeys()).isEmpty();
    }

    @Test
    void setsTtlsAndLeasesInEveryRegion() {
        LeaseId lease = db.leases().grantUnmanaged(Duration.ofHours(1));
        db.cas().put(A, A, Expiry.lease(lease));
        commit(tx -> {
            tx.delete(A);
            tx.put(A, M);
            tx.put(M, M, Expiry.lease(lease));
            tx.put(Z, Z, Expiry.after(Duration.ofMillis(1)));
            tx.put(Z, M, Expiry.keep());
        });
        db.leases().revoke(lease);
        assertThat(db.cas().get(M)).isEmpty();
        await().atMost(Duration.ofMinutes(1)).until(() -> storedKeys().equals(List.of(A)));

        assertThatThrownBy(() ->
                        commit(tx -> {
                            tx.delete(A);
                            tx.put(Z, Z, Expiry.lease(lease));
                        }))
                .isInstanceOf(LeaseEndedException.class);
        assertThat(storedKeys()).containsExactly(A);
    }

    @Test
    void watchersSeeOnlyCommittedWrites() throws Exception {
        BlockingQueue<Bytes> values = new LinkedBlockingQueue<>();
        try (var ignored =
                db.watches()
                        .watch(
                                KeyRange.startingWith(M),
                                event -> {
                                    if (event instanceof WatchEvent.Put put) {
                                        values.add(put.value());
                                    }
                                })) {
            runsWith(
                    tx -> {
                        tx.put(A, A);
                        tx.put(M, utf8(tx.get(Z).isPresent() ? "committed" : "aborted"));
                    },
                    () -> db.cas().put(Z, Z));
            assertThat(values.take()).isEqualTo(utf8("committed"));
        }
    }

    @Test
    void rejectsOversizedTransactions() {
        Bytes large = Bytes.wrap(new byte[SizeLimits.MAX_VALUE_BYTES]);
        assertThatThrownBy(() ->
                        commit(tx ->
                                IntStream.range(0, 4).forEach(i -> tx.put(utf8("" + i), large))))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessageContaining("16777220 bytes; the maximum is 16777216");
        assertThatThrownBy(() -> commit(tx -> putMany(tx, "z", 10_001)))
                .hasMessageContaining("10001 keys; the maximum is 10000");
        assertThat(storedKeys()).isEmpty();
    }

    @Test
    @Tag("full")
    void commitsAndScansUpToTheLimits() {
        IntStream.range(0, 10)
                .forEach(i -> commit(tx -> putMany(tx, (char) ('j' + i) + "/", 10_000)));
        assertThat(db.transaction(tx -> tx.scan(KeyRange.ALL).size()).value()).isEqualTo(100_000);
        db.cas().put(A, A);
        assertThatThrownBy(() -> commit(tx -> tx.scan(KeyRange.ALL)))
                .hasMessageContaining("100001 entries; the maximum is 100000");
    }

    private static void putMany(Transaction tx, String prefix, int count) {
        IntStream.range(0, count).forEach(i -> tx.put(utf8(prefix + i), A));
    }

    /** Every run starts a write of a key that it has read, and gives that write time to finish. */
    @Test
    void commitsAlthoughAnotherWriteFollowsEveryRead() {
        for (Consumer<Transaction> read :
                List.<Consumer<Transaction>>of(
                        tx -> tx.get(Z),
                        tx -> tx.batchGet(List.of(A, Z)),
                        tx -> tx.put(M, utf8("" + tx.scan(KeyRange.ALL).size())))) {
            List<CompletableFuture<?>> writes = new ArrayList<>();
            commit(tx -> {
                read.accept(tx);
                if (writes.size() < 30) {
                    onAnotherThread(() -> {
                        writes.add(db.cas().async().increment(Z, 1));
                        db.raw().put(Z, Z);
                    });
                }
            });

            assertThat(writes).hasSizeLessThan(30);
            writes.forEach(CompletableFuture::join);
        }
    }

    /** If the put beyond the result had to wait, the reservation of {@code M} would expire. */
    @Test
    void scanAfterDeletesReservesNothingBeyondItsResult() {
        for (boolean reverse : List.of(false, true)) {
            List<Bytes> keys =
                    IntStream.range(0, 7).mapToObj(i -> utf8("q" + (reverse ? 9 - i : i))).toList();
            db.cas().deleteRange(KeyRange.startingWith(utf8("q")));
            keys.subList(0, 5).forEach(key -> db.cas().put(key, A));
            List<CompletableFuture<?>> writes = new ArrayList<>();
            commit(tx -> {
                tx.get(M);
                keys.subList(0, 4).forEach(tx::delete);
                var options = ScanOptions.DEFAULT.withLimit(1).withReverse(reverse);
                assertThat(tx.scan(KeyRange.startingWith(utf8("q")), options))
                        .extracting(VersionedEntry::key)
                        .containsExactly(keys.get(4));
                if (writes.size() < 8) {
                    onAnotherThread(() -> {
                        db.cas().put(keys.get(6), A);
                        writes.add(db.cas().async().increment(M, 1));
                        db.raw().put(M, M);
                    });
                }
            });

            assertThat(writes).hasSizeLessThan(8);
            writes.forEach(CompletableFuture::join);
        }
    }

    @Test
    void rerunsInsteadOfRejectingAnIncrementThatAnOutdatedReadHasCaused() {
        int runs =
                runsWith(
                        tx -> {
                            if (tx.get(Z).isEmpty()) {
                                tx.increment(A, 1);
                            }
                        },
                        () ->
                                db.cas()
                                        .batch(
                                                List.of(
                                                        CasOperation.put(A, utf8("text")),
                                                        CasOperation.put(Z, Z))));

        assertThat(runs).isEqualTo(2);
    }

    @Test
    void stalledBodyLosesItsReservation() {
        AtomicInteger runs = new AtomicInteger();
        commit(tx -> {
            tx.get(Z);
            if (runs.incrementAndGet() <= 3) {
                onAnotherThread(() -> db.cas().put(Z, Z));
            }
        });
        assertThat(runs).hasValue(4);
    }

    @Test
    void rejectsUseAfterTheBody() {
        Transaction leaked = db.transaction(tx -> tx).value();
        assertThatThrownBy(() -> leaked.put(A, A)).hasMessageContaining("has ended");
    }

    @Test
    void asynchronousBodyCommitsWhenItsStageCompletes() {
        db.cas().put(A, M);
        db.transactionAsync(
                        tx -> tx.get(A).thenAccept(value -> tx.put(Z, value.orElseThrow().value())))
                .join();
        assertThat(db.cas().get(Z).orElseThrow().value()).isEqualTo(M);
    }

    @Test
    void concurrentTransactionsAndPlainWritesLoseNoUpdate() {
        TypedKv<Long> counters = db.typed("", Codec.LONG);
        Runnable worker =
                () -> {
                    for (int i = 0; i < 10; i++) {
                        commit(tx -> {
                            var view = counters.in(tx);
                            for (String key : List.of("z", "a", "y")) {
                                view.put(key, view.get(key).map(TypedEntry::value).orElse(0L) + 1);
                            }
                        });
                        counters.increment("z", 1);
                    }
                };
        Stream.generate(() -> CompletableFuture.runAsync(worker, Thread::startVirtualThread))
                .limit(6)
                .toList()
                .forEach(CompletableFuture::join);
        assertThat(db.transaction(tx -> counters.in(tx).scan()).value())
                .extracting(TypedEntry::value)
                .containsExactly(60L, 60L, 120L);
    }
}

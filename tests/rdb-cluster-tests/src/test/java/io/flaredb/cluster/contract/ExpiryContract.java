package io.flaredb.cluster.contract;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasKv;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.lease.LeaseInfo;
import io.flaredb.client.lease.LeaseSummary;
import io.flaredb.client.lease.Leases;
import io.flaredb.client.typed.Codec;
import io.flaredb.client.typed.TypedKv;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.cluster.LocalCluster;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

/**
 * The contract of TTLs and leases on three regions. Subclasses run these tests embedded and
 * remotely. The tests of a class share one store.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
abstract class ExpiryContract {
    static final StoreOptions STORE_OPTIONS =
            LocalCluster.DEFAULTS.withInitialRegions(
                    new InitialRegions(1, List.of(Bytes.utf8("g"), Bytes.utf8("p"))));

    private static final Duration DEADLINE = Duration.ofSeconds(60);
    private static final Duration HOUR = Duration.ofHours(1);
    private static final Bytes KEY = Bytes.utf8("a");
    private static final Bytes NEIGHBOR = Bytes.utf8("b");
    private static final Bytes VALUE = Bytes.utf8("1");
    private static final List<Bytes> ONE_PER_REGION =
            Stream.of("a", "h", "z").map(Bytes::utf8).toList();

    private FlareDb db;
    private CasKv cas;
    private Leases leases;

    /** Opens a client of a new store that uses {@link #STORE_OPTIONS}. */
    abstract FlareDb open(Path dataDir);

    /** Stops whatever {@link #open} started besides the client. */
    void stopServers() {}

    @BeforeAll
    void start(@TempDir Path dataDir) {
        db = open(dataDir);
        cas = db.cas();
        leases = db.leases();
    }

    @AfterAll
    void stop() {
        db.close();
        stopServers();
    }

    @BeforeEach
    void deleteAllKeys() {
        cas.deleteRange(KeyRange.ALL);
    }

    @Test
    void everyWriteSetsKeepsAndClearsATtl() {
        for (WriteWithExpiry write : writes()) {
            write.run(Expiry.after(HOUR));
            Duration first = read().ttl().orElseThrow();
            assertThat(first).isBetween(HOUR.minus(DEADLINE), HOUR);

            write.run(Expiry.keep());
            assertThat(read().ttl().orElseThrow()).isBetween(HOUR.minus(DEADLINE), first);

            write.run(Expiry.none());
            assertThat(read().ttl()).isEmpty();
        }
    }

    @Test
    void putWithoutAVersionMakesTheKeyPermanentUnlessItKeepsTheExpiry() {
        TypedKv<Long> typed = db.typed("", Codec.LONG);
        List<Runnable> puts =
                List.of(
                        () -> cas.put(KEY, VALUE),
                        () -> cas.async().put(KEY, VALUE).join(),
                        () -> cas.batch(List.of(CasOperation.put(KEY, VALUE))),
                        () -> typed.put("a", 1L),
                        () -> typed.async().put("a", 1L).join(),
                        () -> cas.batch(List.of(typed.putOperation("a", 1L))),
                        () -> db.runTransaction(tx -> tx.put(KEY, VALUE)),
                        () ->
                                db.runTransaction(
                                        tx -> tx.put(KEY, tx.get(KEY).orElseThrow().value())),
                        () -> db.runTransaction(tx -> typed.in(tx).put("a", 1L)));
        List<Runnable> keeping =
                List.of(
                        () -> cas.put(KEY, read().version(), VALUE),
                        () -> cas.update(KEY, _ -> VALUE),
                        () -> cas.increment(KEY, 1),
                        () -> cas.put(KEY, VALUE, Expiry.keep()),
                        () -> cas.batch(List.of(CasOperation.put(KEY, VALUE, Expiry.keep()))),
                        () -> db.runTransaction(tx -> tx.put(KEY, VALUE, Expiry.keep())));
        for (Expiry expiry :
                List.of(Expiry.after(HOUR), Expiry.lease(leases.grantUnmanaged(HOUR)))) {
            for (Runnable put : puts) {
                cas.put(KEY, VALUE, expiry);
                put.run();
                assertThat(read()).isEqualTo(new VersionedValue(read().version(), VALUE));
            }
            cas.put(KEY, VALUE, expiry);
            keeping.forEach(Runnable::run);
            assertThat(read().ttl().isPresent() || read().lease().isPresent()).isTrue();
        }
    }

    @Test
    void everyWriteCanSetATtlOnlyIfItCreatesTheKey() {
        for (WriteWithExpiry write : writes()) {
            cas.delete(KEY);
            write.run(Expiry.afterIfCreated(HOUR));
            write.run(Expiry.afterIfCreated(HOUR.multipliedBy(2)));
            assertThat(read().ttl().orElseThrow()).isBetween(HOUR.minus(DEADLINE), HOUR);

            write.run(Expiry.none());
            write.run(Expiry.afterIfCreated(HOUR));
            assertThat(read().ttl()).isEmpty();
            assertThatThrownBy(() -> write.run(Expiry.afterIfCreated(Duration.ZERO)))
                    .isInstanceOf(InvalidRequestException.class);
        }
        assertThat(cas.update(KEY, _ -> VALUE, Expiry.afterIfCreated(HOUR)).ttl()).isEmpty();
        assertThat(cas.update(NEIGHBOR, _ -> VALUE, Expiry.afterIfCreated(HOUR)).ttl())
                .contains(HOUR);
    }

    @Test
    void transactionCreatesAKeyOnlyWithItsFirstPutOrAfterADelete() {
        cas.put(KEY, VALUE);
        db.runTransaction(tx -> {
            tx.delete(KEY);
            tx.put(KEY, VALUE, Expiry.afterIfCreated(HOUR));
            tx.put(NEIGHBOR, VALUE);
            tx.put(NEIGHBOR, VALUE, Expiry.afterIfCreated(HOUR));
        });
        assertThat(read().ttl()).isPresent();
        assertThat(cas.get(NEIGHBOR).orElseThrow().ttl()).isEmpty();
    }

    @Test
    void rateLimiterStartsANewWindowAlthoughItsCallsContinue() {
        TypedKv<Long> requests = db.typed("requests/", Codec.LONG);
        Expiry window = Expiry.afterIfCreated(Duration.ofMillis(300));
        requests.increment("alice", 1, window);
        await().atMost(DEADLINE)
                .pollInterval(Duration.ofMillis(10))
                .until(() -> requests.increment("alice", 1, window).value() == 1);
    }

    @Test
    void expireKeepsTheValueAndIsAWriteLikeAnyOther() throws InterruptedException {
        Bytes large = Bytes.wrap(new byte[100_000]);
        long version = cas.put(KEY, large);
        BlockingQueue<WatchEvent> events = new LinkedBlockingQueue<>();
        try (Watch _ = db.watches().watch(KEY, WatchOptions.DEFAULT, events::add)) {
            assertThat(cas.expire(KEY, Expiry.after(HOUR))).hasValue(version + 1);
            assertThat(events.take())
                    .isInstanceOfSatisfying(
                            WatchEvent.Put.class,
                            put -> {
                                assertThat(put.version()).isEqualTo(version + 1);
                                assertThat(put.value()).isEqualTo(large);
                            });
        }
        assertThat(read().ttl()).isPresent();

        LeaseId id = leases.grantUnmanaged(HOUR);
        cas.async().expire(KEY, Expiry.lease(id)).join();
        assertThat(read().lease()).contains(id);
        cas.expire(KEY, Expiry.none());
        leases.revoke(id);
        assertThatThrownBy(() -> cas.expire(KEY, Expiry.lease(id)))
                .isInstanceOf(LeaseEndedException.class);
        assertThat(read()).isEqualTo(new VersionedValue(version + 3, large));

        cas.expire(KEY, Expiry.after(Duration.ofMillis(1)));
        await().atMost(DEADLINE).until(() -> cas.get(KEY).isEmpty());
    }

    @Test
    void expireCreatesNoKeyAndNeedsANewExpiry() {
        TypedKv<String> view = db.typed("", Codec.STRING);
        assertThat(view.expire("a", Expiry.after(HOUR))).isEmpty();
        assertThat(view.async().expire("a", Expiry.none()).join()).isEmpty();
        assertThat(cas.get(KEY)).isEmpty();
        for (Expiry unchanged : List.of(Expiry.keep(), Expiry.afterIfCreated(HOUR))) {
            assertThatThrownBy(() -> cas.expire(KEY, unchanged))
                    .isInstanceOf(InvalidRequestException.class)
                    .hasMessageContaining("a TTL, a lease or none");
        }
    }

    @Test
    void deleteWithoutAVersionReportsWhetherTheKeyExisted() {
        TypedKv<String> view = db.typed("", Codec.STRING);
        for (BooleanSupplier delete :
                List.<BooleanSupplier>of(
                        () -> cas.delete(KEY),
                        () -> view.delete("a"),
                        () -> view.async().delete("a").join())) {
            long version = cas.put(KEY, VALUE, Expiry.after(HOUR));
            assertThat(delete.getAsBoolean()).isTrue();
            assertThat(delete.getAsBoolean()).isFalse();
            assertThat(cas.put(KEY, VALUE)).isGreaterThan(version);
            assertThat(read().ttl()).isEmpty();
        }
    }

    @Test
    void everyReadReportsTheExpiry() {
        LeaseId id = leases.grantUnmanaged(HOUR);
        cas.async().put(KEY, VALUE, Expiry.after(HOUR)).join();
        cas.async().put(NEIGHBOR, VALUE, Expiry.lease(id)).join();

        for (ScanOptions options :
                List.of(ScanOptions.DEFAULT, ScanOptions.DEFAULT.withKeysOnly(true))) {
            List<VersionedEntry> entries = cas.async().scan(KeyRange.ALL, options).join();
            assertThat(entries)
                    .extracting(entry -> entry.ttl().isPresent())
                    .containsExactly(true, false);
            assertThat(entries)
                    .extracting(VersionedEntry::lease)
                    .containsExactly(Optional.empty(), Optional.of(id));
        }
        assertThat(cas.batchGet(List.of(KEY, NEIGHBOR)).values())
                .satisfiesExactly(
                        value -> assertThat(value.ttl()).isPresent(),
                        value -> assertThat(value.lease()).contains(id));
        assertThat(cas.stale().get(KEY).orElseThrow().ttl()).isPresent();
        assertThat(cas.update(NEIGHBOR, _ -> VALUE).lease()).contains(id);
    }

    @Test
    void keyExpiresAndItsVersionIsNotReused() {
        long version = cas.put(KEY, VALUE, Expiry.after(Duration.ofNanos(1)));
        await().atMost(DEADLINE).until(() -> cas.get(KEY).isEmpty());

        assertThat(cas.put(KEY, VALUE)).isGreaterThan(version);
        assertThat(read().ttl()).isEmpty();
    }

    @Test
    void conflictDoesNotChangeTheExpiry() {
        cas.put(KEY, VALUE);
        assertThat(cas.put(KEY, 0, VALUE, Expiry.after(HOUR)))
                .isInstanceOf(CasResult.Conflict.class);
        assertThat(read().ttl()).isEmpty();
    }

    @Test
    void checkGuardsAnUnconditionalPutInABatch() {
        long version = cas.put(KEY, VALUE);
        cas.put(NEIGHBOR, VALUE);
        CasOperation put = CasOperation.put(NEIGHBOR, KEY);

        assertThat(cas.batch(List.of(CasOperation.check(KEY, version + 1), put)))
                .isInstanceOf(CasBatchResult.Conflict.class);
        assertThat(cas.get(NEIGHBOR).orElseThrow().value()).isEqualTo(VALUE);
        assertThat(cas.batch(List.of(CasOperation.check(KEY, version), put)))
                .isInstanceOf(CasBatchResult.Swapped.class);
        assertThat(cas.get(NEIGHBOR).orElseThrow().value()).isEqualTo(KEY);
    }

    @Test
    void rejectsTtlsOutsideTheLimits() {
        for (Duration ttl :
                List.of(
                        Duration.ZERO,
                        Duration.ofNanos(-1),
                        Duration.ofDays(3_650).plusNanos(1),
                        Duration.ofSeconds(Long.MAX_VALUE),
                        Duration.ofSeconds(Long.MIN_VALUE))) {
            for (WriteWithExpiry write : writes()) {
                assertThatThrownBy(() -> write.run(Expiry.after(ttl)))
                        .isInstanceOf(InvalidRequestException.class)
                        .hasMessageContaining("between 1 ms and 10 years");
            }
            assertThatThrownBy(() -> leases.grant(ttl))
                    .isInstanceOf(InvalidRequestException.class)
                    .hasMessageContaining("between 1 s and 10 years");
        }
        assertThat(cas.count(KeyRange.ALL)).isZero();
    }

    @Test
    void closingALeaseDeletesItsKeysInAllRegions() {
        try (Lease lease = leases.grant(HOUR)) {
            ONE_PER_REGION.forEach(key -> cas.put(key, VALUE, Expiry.lease(lease.id())));
            cas.put(NEIGHBOR, VALUE, Expiry.lease(lease.id()));
            cas.put(NEIGHBOR, VALUE, Expiry.none());

            LeaseInfo info = leases.inspect(lease.id()).orElseThrow();
            assertThat(info.keys()).isEqualTo(ONE_PER_REGION);
            assertThat(info.ttl()).isEqualTo(HOUR);
            assertThat(info.remaining()).isBetween(HOUR.minus(DEADLINE), HOUR);
        }
        assertThat(cas.scan(KeyRange.ALL))
                .extracting(VersionedEntry::key)
                .containsExactly(NEIGHBOR);
    }

    @Test
    void listsAndRevokesTheLeasesOfAnOwnerInAllRegions() {
        leases.revokeAll("");
        List<LeaseId> ids =
                Stream.generate(() -> leases.grantUnmanaged(HOUR))
                        .limit(40)
                        .sorted(Comparator.comparing(LeaseId::toString))
                        .toList();
        ONE_PER_REGION.forEach(key -> cas.put(key, VALUE, Expiry.lease(ids.get(0))));

        assertThat(leases.list(null, null, 30)).map(LeaseSummary::id).isEqualTo(ids.subList(0, 30));
        assertThat(leases.async().list("", ids.get(29), 30).join())
                .map(LeaseSummary::id)
                .isEqualTo(ids.subList(30, 40));
        assertThatThrownBy(() -> leases.list(null, null, 0))
                .isInstanceOf(InvalidRequestException.class);
        assertThat(leases.revokeAll("alice")).isZero();

        assertThat(leases.async().revokeAll("").join()).isEqualTo(40);
        assertThat(leases.list(null, null, 1)).isEmpty();
        assertThat(cas.count(KeyRange.ALL)).isZero();
    }

    @Test
    void everyOperationRejectsAnEndedLease() {
        LeaseId id = leases.async().grantUnmanaged(HOUR).join();
        assertThat(leases.async().renew(id).join()).isEqualTo(HOUR);
        leases.async().revoke(id).join();

        for (WriteWithExpiry write : writes()) {
            assertThatThrownBy(() -> write.run(Expiry.lease(id)))
                    .isInstanceOf(LeaseEndedException.class);
        }
        for (Runnable call :
                List.<Runnable>of(
                        () -> leases.renew(id),
                        () -> leases.keepAlive(id),
                        () -> leases.revoke(id))) {
            assertThatThrownBy(call::run)
                    .isInstanceOf(LeaseEndedException.class)
                    .hasMessageContaining(id.toString());
        }
        assertThat(leases.inspect(id)).isEmpty();
        assertThat(cas.count(KeyRange.ALL)).isZero();
    }

    @Test
    void revocationNotifiesTheHolder() {
        try (Lease lease = leases.async().grant(HOUR).join()) {
            CompletableFuture<Boolean> validWhenLost = new CompletableFuture<>();
            lease.onLost(() -> validWhenLost.complete(lease.isValid()));
            leases.revoke(lease.id());
            assertThat(validWhenLost).succeedsWithin(DEADLINE).isEqualTo(false);
        }
    }

    @Test
    void renewedLeasesOutliveAnAbandonedOne() {
        Duration ttl = Duration.ofSeconds(4);
        List<Lease> renewed =
                Stream.generate(() -> leases.async().grant(ttl)).limit(20).toList().stream()
                        .map(CompletableFuture::join)
                        .toList();
        cas.put(KEY, VALUE, Expiry.lease(renewed.getFirst().id()));
        Lease abandoned = leases.grant(ttl);
        cas.put(NEIGHBOR, VALUE, Expiry.lease(abandoned.id()));
        abandoned.abandon();

        await().atMost(DEADLINE).until(() -> cas.get(NEIGHBOR).isEmpty());
        assertThat(renewed).allMatch(Lease::isValid);
        assertThat(cas.get(KEY)).isPresent();
        renewed.stream().map(Lease::closeAsync).toList().forEach(CompletableFuture::join);
        assertThat(cas.get(KEY)).isEmpty();
    }

    private VersionedValue read() {
        return cas.get(KEY).orElseThrow();
    }

    private long version() {
        return cas.get(KEY).map(VersionedValue::version).orElse(0L);
    }

    private interface WriteWithExpiry {
        void run(Expiry expiry);
    }

    /** Returns every way to write {@link #KEY}. */
    private List<WriteWithExpiry> writes() {
        return List.of(
                expiry -> cas.put(KEY, version(), VALUE, expiry),
                expiry -> cas.put(KEY, VALUE, expiry),
                expiry ->
                        db.runTransaction(tx -> {
                            tx.put(KEY, VALUE, expiry);
                        }),
                expiry -> cas.increment(KEY, 1, expiry),
                expiry -> db.runTransaction(tx -> tx.increment(KEY, 1, expiry)),
                expiry -> cas.update(KEY, _ -> VALUE, expiry),
                expiry -> cas.batch(List.of(CasOperation.swap(KEY, version(), VALUE, expiry))),
                expiry -> cas.batch(List.of(CasOperation.put(KEY, VALUE, expiry))));
    }
}

package io.flaredb.cluster.contract;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.KeyValue;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.auth.Auth;
import io.flaredb.client.auth.Grant;
import io.flaredb.client.auth.IssuedToken;
import io.flaredb.client.auth.Permission;
import io.flaredb.client.auth.UserInfo;
import io.flaredb.client.tso.TimestampRange;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Test;

/**
 * Tests failing update functions, cancellation, interrupts and closing for embedded and remote
 * clients.
 */
abstract class LifecycleContract extends EdgeCaseContract {
    @Test
    void rethrowsExceptionOfUpdateFunction() {
        db().cas().put(KEY, 0, VALUE);
        RuntimeException thrown = new IllegalArgumentException("no");
        Function<Optional<Bytes>, Bytes> throwing =
                value -> {
                    throw thrown;
                };
        assertThat(catchThrowable(() -> db().cas().update(KEY, throwing))).isSameAs(thrown);
        assertThat(failureOf(db().cas().async().update(KEY, throwing))).isSameAs(thrown);

        Error error = new AssertionError("no");
        Function<Optional<Bytes>, Bytes> failing =
                value -> {
                    throw error;
                };
        assertThat(catchThrowable(() -> db().cas().update(KEY, failing))).isSameAs(error);
        assertThat(failureOf(db().cas().async().update(KEY, failing))).isSameAs(error);
        assertThat(db().cas().get(KEY)).contains(new VersionedValue(1, VALUE));
    }

    @Test
    void managesUsersRolesAndTokensDurably() {
        Auth auth = db().auth();
        Bytes prefix = Bytes.wrap(new byte[] {0, -1});
        auth.createRole("app");
        auth.createRole("old");
        auth.grant("app", Permission.WRITE, prefix);
        auth.grant("app", Permission.READ, prefix);
        auth.grant("app", Permission.READ, prefix);
        auth.grant("app", Permission.ADMIN, Bytes.EMPTY);
        auth.revoke("app", Permission.ADMIN, Bytes.EMPTY);
        assertThat(auth.createUser("alice", "old").unconfirmedAddresses()).isEmpty();
        auth.grantRole("alice", "app");
        auth.deleteRole("old");
        IssuedToken kept = auth.createToken("alice", Duration.ofHours(1));
        auth.revokeToken(auth.createToken("alice").token());

        assertThat(kept.token()).matches("flaredb_" + kept.info().id() + "_[0-9a-f]{64}");
        assertThat(kept.toString()).doesNotContain(kept.token());
        assertThat(kept.info().expires()).contains(kept.info().created().plusSeconds(3_600));
        assertThat(auth.whoAmI().user()).isEmpty();
        assertThatThrownBy(() -> auth.createUser("alice"))
                .isInstanceOf(RequestRejectedException.class);
        assertThatThrownBy(() -> auth.createUser("bob", "old"))
                .isInstanceOf(InvalidRequestException.class);
        assertThatThrownBy(() -> auth.user("bob")).isInstanceOf(InvalidRequestException.class);
        assertThatThrownBy(() -> auth.createToken("alice", Duration.ZERO))
                .isInstanceOf(InvalidRequestException.class);

        restart(_ -> {});
        assertThat(db().auth().users())
                .containsExactly(
                        new UserInfo("alice", List.of("app"), List.of(kept.info())),
                        new UserInfo("root", List.of(), List.of()));
        assertThat(db().auth().role("app").grants())
                .containsExactly(
                        new Grant(Permission.READ, prefix), new Grant(Permission.WRITE, prefix));
    }

    @Test
    void allowsNestedOperationsInUpdateFunction() {
        Function<Optional<Bytes>, Bytes> nested =
                value -> {
                    db().raw().put(OTHER, VALUE);
                    return db().raw().get(OTHER).orElseThrow();
                };
        assertThat(db().cas().update(KEY, nested)).isEqualTo(new VersionedValue(1, VALUE));
        assertThat(db().cas().async().update(KEY, nested).join())
                .isEqualTo(new VersionedValue(2, VALUE));
    }

    @Test
    void staleReadsAreCurrentWithOneReplica() {
        var raw = db().raw().stale();
        var cas = db().cas().stale();
        raw.put(KEY, VALUE);
        assertThat(cas.put(KEY, 0, VALUE)).isEqualTo(new CasResult.Swapped(1));

        assertThat(raw.stale()).isSameAs(raw);
        assertThat(cas.stale()).isSameAs(cas);
        assertThat(raw.get(KEY)).contains(VALUE);
        assertThat(raw.async().batchGet(List.of(KEY)).join()).containsEntry(KEY, VALUE);
        assertThat(raw.scan(KeyRange.ALL, 1)).containsExactly(new KeyValue(KEY, VALUE));
        assertThat(cas.get(KEY)).contains(new VersionedValue(1, VALUE));
        assertThat(cas.scan(KeyRange.ALL)).containsExactly(new VersionedEntry(KEY, 1, VALUE));
        assertThat(cas.update(KEY, value -> OTHER)).isEqualTo(new VersionedValue(2, OTHER));
    }

    @Test
    @SharesStore
    void returnsConsecutiveTimestamps() {
        long first = db().tso().next();
        TimestampRange range = db().tso().async().next(3).join();
        assertThat(Long.compareUnsigned(range.first(), first)).isPositive();
        assertThat(range.last()).isEqualTo(range.first() + 2);
        assertThat(Long.compareUnsigned(db().tso().async().next().join(), range.last()))
                .isPositive();
    }

    @Test
    void cancellingFutureDoesNotStopOperation() {
        CompletableFuture<Void> put = db().raw().async().put(KEY, VALUE);
        CompletableFuture<CasResult> swap = db().cas().async().put(KEY, 0, VALUE);
        CompletableFuture<VersionedValue> update = db().cas().async().update(OTHER, old -> VALUE);
        List<CompletableFuture<?>> all =
                List.of(
                        put,
                        swap,
                        update,
                        db().raw().async().get(KEY),
                        db().cas().async().scan(KeyRange.ALL, 1),
                        db().tso().async().next());
        for (CompletableFuture<?> each : all) {
            if (each.cancel(true)) {
                assertThatThrownBy(each::join).isInstanceOf(CancellationException.class);
            }
        }
        Awaitility.await()
                .until(() ->
                        db().raw().get(KEY).isPresent()
                                && db().cas().get(KEY).isPresent()
                                && db().cas().get(OTHER).isPresent());
    }

    @Test
    void failsReadsOfInterruptedThread() {
        db().raw().put(KEY, VALUE);
        db().cas().put(KEY, 0, VALUE);
        List<Call> reads = new ArrayList<>(metadataReads());
        reads.addAll(scans(KeyRange.ALL, 10));
        reads.addAll(lazyScans(KeyRange.ALL));
        reads.addAll(counts(KeyRange.ALL));
        reads.add(new Call("get", () -> db().raw().get(KEY)));
        reads.add(new Call("stale get", () -> db().raw().stale().get(KEY)));
        reads.add(new Call("cas get", () -> db().cas().get(KEY)));
        reads.add(new Call("batchGet", () -> db().raw().batchGet(List.of(KEY))));
        for (Call read : reads) {
            Thread.currentThread().interrupt();
            Throwable thrown = catchThrowable(read.blocking()::run);
            assertThat(Thread.interrupted()).as(read.name()).isTrue();
            assertThat(thrown)
                    .as(read.name())
                    .isInstanceOf(UnavailableException.class)
                    .hasMessage("interrupted while waiting for the response");
        }
    }

    @Test
    void appliesWritesOfInterruptedThread() {
        var swapped = new WriteOutcome.Swap(new CasResult.Swapped(1));
        var batch = new CasBatchResult.Swapped(Map.of(OTHER, 1L));
        assertResolves(() -> db().raw().put(KEY, VALUE), new WriteOutcome.Written());
        assertResolves(() -> db().raw().batchPut(Map.of(OTHER, VALUE)), new WriteOutcome.Written());
        assertResolves(() -> db().cas().put(KEY, 0, VALUE), swapped);
        assertResolves(
                () -> db().cas().batch(List.of(CasOperation.swap(OTHER, 0, VALUE))),
                new WriteOutcome.Batch(batch));
        assertThat(db().raw().batchGet(List.of(KEY, OTHER))).hasSize(2);
        assertThat(db().cas().get(KEY)).contains(new VersionedValue(1, VALUE));
        var conflict = new WriteOutcome.Swap(new CasResult.Conflict(1, Optional.empty()));
        assertResolves(() -> db().cas().put(KEY, 0, VALUE), conflict);
        assertResolves(() -> db().raw().delete(KEY), new WriteOutcome.Written());
        assertResolves(
                () -> db().cas().delete(KEY, 1), new WriteOutcome.Swap(new CasResult.Swapped(0)));
        assertThat(db().raw().get(KEY)).isEmpty();
        assertThat(db().cas().get(KEY)).isEmpty();
    }

    @Test
    void resolvesInterruptedUnconditionalPutAndRangeDelete() {
        assertResolves(
                () -> db().cas().put(KEY, VALUE), new WriteOutcome.Swap(new CasResult.Swapped(1)));
        assertThat(db().cas().get(KEY)).contains(new VersionedValue(1, VALUE));
        assertResolves(() -> db().cas().deleteRange(KeyRange.ALL), new WriteOutcome.Written());
        assertThat(db().cas().get(KEY)).isEmpty();
    }

    @Test
    void resolvesInterruptedExpiryChangeAndDeleteWithoutAVersion() {
        Runnable expire = () -> db().cas().expire(KEY, Expiry.none());
        Runnable delete = () -> db().cas().delete(KEY);
        var absent = new WriteOutcome.Swap(new CasResult.Conflict(0, Optional.empty()));
        long version = db().cas().put(KEY, VALUE);
        assertResolves(expire, new WriteOutcome.Swap(new CasResult.Swapped(version + 1)));
        assertResolves(delete, new WriteOutcome.Swap(new CasResult.Swapped(0)));
        assertResolves(expire, absent);
        assertResolves(delete, absent);
    }

    /**
     * Asserts the outcome of an interrupted write. If the write completes before the interrupt is
     * noticed, its method returns normally.
     */
    private static void assertResolves(Runnable write, WriteOutcome expected) {
        Thread.currentThread().interrupt();
        Throwable thrown = catchThrowable(write::run);
        assertThat(Thread.interrupted()).isTrue();
        if (thrown != null) {
            assertThat(thrown)
                    .isInstanceOfSatisfying(
                            OutcomeUnknownException.class,
                            unknown -> assertThat(unknown.resolve()).isEqualTo(expected));
        }
    }

    @Test
    void asyncOperationsIgnoreInterrupt() {
        Thread.currentThread().interrupt();
        CompletableFuture<Void> put = db().raw().async().put(KEY, VALUE);
        CompletableFuture<Long> next = db().tso().async().next();
        CompletableFuture<Optional<Bytes>> get =
                put.thenCompose(done -> db().raw().async().get(KEY));
        assertThat(Thread.interrupted()).isTrue();
        assertThat(get.join()).contains(VALUE);
        assertThat(next.join()).isNotZero();
    }

    @Test
    void closesOnAnInterruptedThreadWithoutLosingAnything() {
        db().raw().put(KEY, VALUE);
        CompletableFuture<CasResult> swap = db().cas().async().put(KEY, 0, VALUE);
        long before = db().tso().next();
        Thread.currentThread().interrupt();
        db().close();
        assertThat(Thread.interrupted()).isTrue();
        Awaitility.await().until(swap::isDone);
        reopen();

        assertThat(db().raw().get(KEY)).contains(VALUE);
        if (!swap.isCompletedExceptionally()) {
            assertThat(db().cas().get(KEY)).contains(new VersionedValue(1, VALUE));
        }
        assertThat(Long.compareUnsigned(db().tso().next(), before)).isPositive();
    }

    @Test
    void rejectsEveryOperationAfterClose() throws Exception {
        db().raw().put(KEY, VALUE);
        CountDownLatch closed = new CountDownLatch(1);
        CompletableFuture<VersionedValue> update =
                db().cas()
                        .async()
                        .update(
                                KEY,
                                value -> {
                                    try {
                                        closed.await();
                                    } catch (InterruptedException e) {
                                        throw new IllegalStateException(e);
                                    }
                                    return VALUE;
                                });
        Map<Bytes, Bytes> entries = new LinkedHashMap<>();
        IntStream.range(0, 1_001).forEach(i -> entries.put(Bytes.utf8("%04d".formatted(i)), VALUE));
        db().raw().batchPut(entries);
        Iterator<KeyValue> openIterator = db().raw().scan(KeyRange.ALL).iterator();
        db().close();
        closed.countDown();

        List<Call> all = new ArrayList<>(onKey(KEY));
        all.addAll(onKey(Bytes.EMPTY));
        all.addAll(scans(KeyRange.ALL, 1));
        all.addAll(scans(KeyRange.ALL, 0));
        all.addAll(lazyScans(KeyRange.ALL));
        all.addAll(counts(KeyRange.ALL));
        all.addAll(rangeDeletes(KeyRange.ALL));
        all.addAll(metadataReads());
        all.add(new Call("rest of an iteration", () -> openIterator.forEachRemaining(e -> {})));
        assertFails(all, RequestRejectedException.class, "this client is closed");
        Awaitility.await().until(update::isDone);
        assertThat(failureOf(update)).isInstanceOf(UnavailableException.class);
    }
}

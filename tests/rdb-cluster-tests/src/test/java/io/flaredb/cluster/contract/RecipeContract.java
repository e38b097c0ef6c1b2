package io.flaredb.cluster.contract;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.recipe.DistributedLock;
import io.flaredb.client.recipe.ElectedLeader;
import io.flaredb.client.recipe.Election;
import io.flaredb.client.recipe.HeldLock;
import io.flaredb.client.recipe.Leadership;
import io.flaredb.client.recipe.PrefixCache;
import io.flaredb.client.recipe.Registration;
import io.flaredb.client.watch.Watch;
import io.flaredb.cluster.LocalCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Locks, elections and caches. Subclasses run these tests embedded and remotely. The tests of a
 * class share one store.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Timeout(120)
@SuppressWarnings("NullAway.Init")
abstract class RecipeContract {
    /** Longer than every deadline, so that expiry cannot make a test pass. */
    static final Duration LONG_TTL = Duration.ofMinutes(10);

    private static final Duration DEADLINE = Duration.ofSeconds(60);

    FlareDb db;

    /** The executor of {@link #db}, which a test may replace. */
    private volatile Executor executor = ForkJoinPool.commonPool();

    /** Blocks callbacks until the test has ended. */
    CompletableFuture<Void> testEnded;

    abstract FlareDb open(Path dataDir, FlareDbOptions options);

    /** Returns a client that shares no lock state with {@link #db}, if the backend allows one. */
    abstract FlareDb otherClient();

    void stopServers() {}

    @BeforeAll
    void start(@TempDir Path dataDir) {
        db =
                open(
                        dataDir,
                        LocalCluster.CLIENT_OPTIONS.withExecutor(task -> executor.execute(task)));
    }

    @AfterAll
    void stop() {
        db.close();
        stopServers();
    }

    @BeforeEach
    void startTest() {
        testEnded = new CompletableFuture<>();
    }

    @AfterEach
    void endTest() {
        executor = ForkJoinPool.commonPool();
        testEnded.complete(null);
    }

    @Test
    void waiterOutsideTheWatchedWindowNoticesAHandoff() throws Exception {
        Bytes name = utf8("window");
        db.cas().put(name, utf8("holder"));
        LeaseId others = db.leases().grantUnmanaged(LONG_TTL);
        for (int ticket = 1; ticket <= 8; ticket++) {
            db.cas()
                    .put(
                            utf8("window\0waiter/%016x-%s".formatted(ticket, others)),
                            Bytes.EMPTY,
                            Expiry.lease(others));
        }
        CompletableFuture<HeldLock> first = enqueue(db, name);
        CompletableFuture<HeldLock> second = enqueue(db, name);
        Bytes key = keysOf(name).getLast();
        VersionedValue queued = db.cas().get(key).orElseThrow();

        db.cas()
                .batch(
                        List.of(
                                CasOperation.put(
                                        name,
                                        queued.value(),
                                        Expiry.lease(queued.lease().orElseThrow())),
                                CasOperation.delete(key, queued.version())));

        result(second).close();
        assertThat(first).isNotDone();
        db.leases().revoke(others);
        result(first).close();
    }

    @Test
    void reportsLossesWhileTheExecutorAndOtherCallbacksAreBlocked() throws Exception {
        executor = testEnded::thenRun;
        int callbacks = 300;
        AtomicInteger started = new AtomicInteger();
        Runnable blocking =
                () -> {
                    started.incrementAndGet();
                    testEnded.join();
                };
        Bytes name = utf8("blocked-callbacks");
        try (Lease lease = db.leases().grant(LONG_TTL);
                HeldLock held = lock(db, name).acquire()) {
            for (int i = 0; i < callbacks; i++) {
                lease.onLost(blocking);
            }
            CompletableFuture<Thread> notified = new CompletableFuture<>();
            held.onLost(blocking);
            held.onLost(() -> notified.complete(Thread.currentThread()));
            held.onLost(blocking);

            db.leases().revoke(lease.id());
            db.leases().revoke(db.cas().get(name).orElseThrow().lease().orElseThrow());

            assertThat(result(notified).isVirtual()).isFalse();
            awaitTrue(() -> started.get() == callbacks + 2);
        }
    }

    @Test
    void reportsTheLossToAHolderThatWorksOnADirectExecutor() throws Exception {
        executor = Runnable::run;
        Bytes name = utf8("direct-executor");
        long first = db.cas().put(name, utf8("first holder"));
        CompletableFuture<HeldLock> working = new CompletableFuture<>();
        var _ =
                enqueue(db, name)
                        .thenAccept(held -> {
                            working.complete(held);
                            testEnded.join();
                        });
        var _ = db.cas().async().delete(name, first);
        HeldLock held = result(working);

        var _ = db.cas().async().delete(name, held.token());

        result(lossOf(held));
        held.close();
    }

    @Test
    void renewsALeaseWhileTheExecutorBlocksItsCaller() throws Exception {
        LeaseId id = db.leases().grantUnmanaged(LONG_TTL);
        CompletableFuture<Void> blocked = new CompletableFuture<>();
        executor =
                task -> {
                    blocked.complete(null);
                    testEnded.join();
                    task.run();
                };
        var _ = db.leases().async().grantUnmanaged(LONG_TTL);
        result(blocked);

        assertThat(db.leases().renew(id)).isEqualTo(LONG_TTL);
    }

    @Test
    void blockedListenersShareFewThreadsAndDelayNoOtherWatch() throws Exception {
        int count = 300;
        Bytes key = utf8("many-listeners");
        Set<Thread> threads = ConcurrentHashMap.newKeySet();
        List<Watch> watches = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            watches.add(
                    db.watches()
                            .watch(
                                    key,
                                    event -> {
                                        db.recipes().cache(key).close();
                                        threads.add(Thread.currentThread());
                                        testEnded.join();
                                    }));
        }

        db.cas().put(key, Bytes.EMPTY);

        awaitTrue(() -> threads.size() == count);
        watches.forEach(Watch::close);
        assertThat(threads.stream().filter(thread -> !thread.isVirtual()).count())
                .isLessThanOrEqualTo(64);
    }

    @Test
    void excludesOtherHoldersAndIncreasesTheToken() throws Exception {
        Bytes name = utf8("exclusive");
        AtomicInteger inside = new AtomicInteger();
        List<Long> tokens = new CopyOnWriteArrayList<>();
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            List<Future<?>> contenders = new ArrayList<>();
            for (int i = 0; i < 6; i++) {
                DistributedLock lock = lock(i % 2 == 0 ? db : otherClient(), name);
                contenders.add(
                        threads.submit(() -> {
                            for (int round = 0; round < 10; round++) {
                                try (HeldLock held = lock.acquire()) {
                                    assertThat(inside.incrementAndGet()).isOne();
                                    tokens.add(held.token());
                                    assertThat(guardedWrite(held))
                                            .isInstanceOf(CasBatchResult.Swapped.class);
                                    inside.decrementAndGet();
                                }
                            }
                            return null;
                        }));
            }
            for (Future<?> contender : contenders) {
                result(contender);
            }
        }
        assertThat(tokens).hasSize(60).isSorted().doesNotHaveDuplicates();
        assertThat(keysOf(name)).isEmpty();
    }

    @Test
    void tryAcquireTakesAFreeLockAndLeavesNoKeyAfterATimeout() throws Exception {
        Bytes name = utf8("try");
        DistributedLock other = lock(otherClient(), name);
        try (HeldLock held = lock(db, name).tryAcquire(Duration.ZERO).orElseThrow()) {
            assertThat(other.tryAcquire(Duration.ZERO)).isEmpty();
            assertThat(keysOf(name)).containsExactly(name);
            assertThat(other.tryAcquire(Duration.ofMillis(100))).isEmpty();
            awaitTrue(() -> keysOf(name).equals(List.of(name)));
            assertThat(held.isHeld()).isTrue();
        }
        other.tryAcquire(Duration.ZERO).orElseThrow().close();
    }

    @Test
    void cancelledAndInterruptedWaitersLeaveTheQueue() throws Exception {
        Bytes name = utf8("cancel");
        try (HeldLock ignored = lock(db, name).acquire()) {
            CompletableFuture<HeldLock> cancelled = enqueue(otherClient(), name);
            CompletableFuture<Throwable> failure = new CompletableFuture<>();
            Thread thread =
                    Thread.startVirtualThread(() -> {
                        try {
                            lock(db, name).acquire();
                        } catch (InterruptedException e) {
                            failure.complete(e);
                        }
                    });
            awaitTrue(() -> keysOf(name).size() == 3);

            cancelled.cancel(false);
            thread.interrupt();

            assertThat(result(failure)).isInstanceOf(InterruptedException.class);
            awaitTrue(() -> keysOf(name).size() == 1);
        }
        assertThat(keysOf(name)).isEmpty();
    }

    @Test
    void cancellationThatRacesWithAHandoffLeavesTheLockFree() throws Exception {
        Bytes name = utf8("race");
        FlareDb other = otherClient();
        for (int round = 0; round < 10; round++) {
            HeldLock held = lock(db, name).acquire();
            CompletableFuture<HeldLock> waiter = enqueue(other, name);

            CompletableFuture<Void> released = held.closeAsync();
            if (!waiter.cancel(false)) {
                result(waiter).close();
            }

            result(released);
            awaitTrue(() -> keysOf(name).isEmpty());
        }
    }

    @Test
    void reportsTheLossWhenItsKeyIsDeletedAndWakesTheWaiter() throws Exception {
        Bytes name = utf8("deleted");
        HeldLock former = lock(db, name).acquire();
        CompletableFuture<HeldLock> waiter = enqueue(otherClient(), name);

        db.cas().delete(name, former.token());

        result(lossOf(former));
        assertThat(former.isHeld()).isFalse();
        assertThat(former.remaining()).isZero();
        try (HeldLock next = result(waiter)) {
            assertThat(guardedWrite(former)).isInstanceOf(CasBatchResult.Conflict.class);
            former.close();
            assertThat(guardedWrite(next)).isInstanceOf(CasBatchResult.Swapped.class);
        }
    }

    @Test
    void reportsADeletionThatPrecedesTheHoldersWatch() throws Exception {
        Bytes name = utf8("early");
        try (HeldLock held = lock(db, name).acquire()) {
            db.cas().delete(name, held.token());
            result(lossOf(held));
        }
    }

    @Test
    void waiterWhoseLeaseIsRevokedJoinsTheQueueAgain() throws Exception {
        Bytes name = utf8("revoked");
        HeldLock held = lock(db, name).acquire();
        CompletableFuture<HeldLock> waiter = enqueue(otherClient(), name);
        LeaseId lease = db.cas().get(keysOf(name).get(1)).orElseThrow().lease().orElseThrow();

        db.leases().revoke(lease);

        awaitTrue(() -> keysOf(name).size() == 2);
        held.close();
        result(waiter).close();
    }

    @Test
    void locksWhoseNamesArePrefixesOfEachOtherAreIndependent() throws Exception {
        List<HeldLock> held = new ArrayList<>();
        for (String name : List.of("nested\0", "nested\0a", "nested/a", "nested", "neste")) {
            held.add(lock(db, utf8(name)).tryAcquire(Duration.ZERO).orElseThrow());
        }
        assertThat(lock(db, utf8("nested")).tryAcquire(Duration.ZERO)).isEmpty();
        held.forEach(HeldLock::close);
        assertThat(keysOf(utf8("neste"))).isEmpty();
    }

    @Test
    void rejectsInvalidArguments() {
        assertThatThrownBy(() -> db.recipes().lock(Bytes.EMPTY))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessageContaining("between 1 and 4000");
        assertThatThrownBy(() -> db.recipes().election(utf8("e"), Duration.ZERO))
                .isInstanceOf(InvalidRequestException.class);
        assertThatThrownBy(() -> db.recipes().cache(utf8("c"), 0))
                .isInstanceOf(InvalidRequestException.class);
    }

    @Test
    void observerSeesEveryLeaderAndValue() throws Exception {
        Bytes name = utf8("election");
        Election election = db.recipes().election(name, LONG_TTL);
        List<String> seen = new CopyOnWriteArrayList<>();
        try (Watch ignored =
                election.observe(
                        leader -> seen.add(leader.map(it -> it.value().utf8()).orElse("none")))) {
            awaitTrue(() -> !seen.isEmpty());
            Leadership first = election.campaign(utf8("a"));
            // The same value as the leader's must not make a candidate believe that it leads.
            CompletableFuture<Leadership> candidate =
                    otherClient().recipes().async().election(name, LONG_TTL).campaign(utf8("b"));
            awaitTrue(() -> keysOf(name).size() == 2);

            assertThat(first.proclaim(utf8("b"))).isTrue();
            assertThat(election.leader()).contains(new ElectedLeader(utf8("b"), first.token()));
            assertThat(guardedWrite(first)).isInstanceOf(CasBatchResult.Swapped.class);
            assertThat(first.isHeld()).isTrue();
            assertThat(candidate).isNotDone();

            first.resign();
            Leadership second = result(candidate);
            assertThat(second.token()).isGreaterThan(first.token());
            assertThat(first.proclaim(utf8("late"))).isFalse();
            second.resign();

            awaitTrue(() -> seen.size() >= 5 && seen.getLast().equals("none"));
            // The lock is free for a moment unless the leader has handed it over.
            assertThat(seen.subList(1, seen.size() - 1))
                    .filteredOn(value -> !value.equals("none"))
                    .containsExactly("a", "b", "b");
            assertThat(seen.getFirst()).isEqualTo("none");
            assertThat(election.leader()).isEmpty();
        }
    }

    @Test
    void cacheLoadsThePrefixAndFollowsItsChanges() throws Exception {
        db.cas().put(utf8("services/a"), utf8("1"));
        db.cas().put(utf8("servicesX"), utf8("outside"));
        List<String> changes = new CopyOnWriteArrayList<>();
        PrefixCache cache = db.recipes().cache(utf8("services/"));
        cache.addListener((key, entry) -> changes.add(key.utf8() + " " + entry.isPresent()));
        assertThat(cache.entries()).containsOnlyKeys(utf8("services/a"));
        assertThat(cache.isCurrent()).isTrue();

        try (Lease lease = db.leases().grant(LONG_TTL)) {
            db.cas().put(utf8("services/b"), utf8("2"), Expiry.lease(lease.id()));
            awaitTrue(() -> cache.get(utf8("services/b")).isPresent());
        }

        awaitTrue(() -> changes.size() == 2);
        assertThat(changes).containsExactly("services/b true", "services/b false");
        assertThat(cache.get(utf8("services/b"))).isEmpty();
        cache.close();
        assertThatThrownBy(cache::entries).hasMessage("this cache is closed");
        assertThatThrownBy(() -> db.recipes().cache(utf8("services/"), 100))
                .isInstanceOf(RequestRejectedException.class)
                .hasMessageContaining("limit of 100 bytes");
    }

    @Test
    void cacheAppliesChangesWhileAListenerBlocks() throws Exception {
        CompletableFuture<Void> unblocked = new CompletableFuture<>();
        List<String> changes = new CopyOnWriteArrayList<>();
        long version = db.cas().put(utf8("blocked/old"), utf8("up"));
        try (PrefixCache cache = db.recipes().cache(utf8("blocked/"))) {
            cache.addListener((key, entry) -> {
                CompletableFuture.anyOf(unblocked, testEnded).join();
                changes.add(key.utf8() + " " + entry.isPresent());
            });
            db.cas().put(utf8("blocked/new"), utf8("up"));
            db.cas().delete(utf8("blocked/old"), version);

            awaitTrue(() -> cache.get(utf8("blocked/old")).isEmpty());

            CompletableFuture<List<String>> synced =
                    cache.syncAsync().thenApply(_ -> List.copyOf(changes));
            unblocked.complete(null);
            assertThat(result(synced)).containsExactly("blocked/new true", "blocked/old false");
        }
    }

    @Test
    void registrationRestoresItsKeyUntilItIsClosed() {
        Bytes key = utf8("instances/restored");
        Registration registration = otherClient().recipes().register(key, utf8("a"), LONG_TTL);
        assertThat(registration.isRegistered()).isTrue();

        db.cas().delete(key, db.cas().get(key).orElseThrow().version());
        awaitTrue(() -> db.cas().get(key).isPresent());
        db.leases().revoke(db.cas().get(key).orElseThrow().lease().orElseThrow());
        awaitTrue(() -> db.cas().get(key).isPresent() && registration.isRegistered());

        registration.close();
        assertThat(db.cas().get(key)).isEmpty();
        assertThat(registration.isRegistered()).isFalse();
    }

    @Test
    void laterRegistrationReplacesAnEarlierOneWithoutAGap() {
        Bytes key = utf8("instances/replaced");
        Registration first = db.recipes().register(key, utf8("old"), LONG_TTL);
        try (Registration second = otherClient().recipes().register(key, utf8("new"), LONG_TTL)) {
            var written = db.cas().get(key).orElseThrow();
            awaitTrue(() -> !first.isRegistered());

            first.close();

            assertThat(written.value()).isEqualTo(utf8("new"));
            assertThat(db.cas().get(key)).contains(written);
            assertThat(second.isRegistered()).isTrue();
        }
    }

    @Test
    void rejectsAnInvalidRegistration() {
        assertThatThrownBy(() -> db.recipes().register(Bytes.EMPTY, utf8("a")))
                .isInstanceOf(InvalidRequestException.class);
        assertThatThrownBy(() -> db.recipes().register(utf8("k"), utf8("a"), Duration.ZERO))
                .isInstanceOf(InvalidRequestException.class);
    }

    static DistributedLock lock(FlareDb client, Bytes name) {
        return client.recipes().lock(name, LONG_TTL);
    }

    /** Starts an acquisition and returns when its waiter key exists. */
    CompletableFuture<HeldLock> enqueue(FlareDb client, Bytes name) {
        int before = keysOf(name).size();
        CompletableFuture<HeldLock> waiter = lock(client, name).async().acquire();
        awaitTrue(() -> keysOf(name).size() > before);
        return waiter;
    }

    CasBatchResult guardedWrite(HeldLock held) {
        return db.cas().batch(List.of(held.guard(), CasOperation.put(utf8("guarded"), utf8("v"))));
    }

    List<Bytes> keysOf(Bytes name) {
        return db.cas().scan(KeyRange.startingWith(name), 1000).stream()
                .map(VersionedEntry::key)
                .toList();
    }

    static CompletableFuture<Void> lossOf(HeldLock held) {
        CompletableFuture<Void> lost = new CompletableFuture<>();
        held.onLost(() -> lost.complete(null));
        return lost;
    }

    static <T> T result(Future<T> future) throws Exception {
        return future.get(DEADLINE.toSeconds(), TimeUnit.SECONDS);
    }

    static void awaitTrue(Callable<Boolean> condition) {
        Awaitility.await().atMost(DEADLINE).pollInterval(Duration.ofMillis(5)).until(condition);
    }
}

package io.flaredb.cluster.contract;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.factory.DefaultFlareDb;
import io.flaredb.client.internal.operation.AsyncCasClient;
import io.flaredb.client.internal.operation.AsyncLeaseClient;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.recipe.RecipeClient;
import io.flaredb.client.internal.recipe.RecipeResources;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.client.recipe.DistributedLock;
import io.flaredb.client.recipe.HeldLock;
import io.flaredb.client.recipe.Leadership;
import io.flaredb.client.recipe.PrefixCache;
import io.flaredb.client.recipe.Recipes;
import io.flaredb.client.recipe.Registration;
import io.flaredb.client.typed.Codec;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.cluster.LocalCluster;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.Supplier;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Runs the recipe contract over gRPC, and tests the failures that need separate clients. */
@SuppressWarnings("NullAway.Init")
class RemoteRecipeTest extends RecipeContract {
    private final List<FlareDb> others = new ArrayList<>();
    private LocalCluster cluster;

    @Override
    FlareDb open(Path dataDir, FlareDbOptions options) {
        cluster = LocalCluster.start(dataDir);
        return FlareDb.connect(cluster.placementAddress(), options);
    }

    @Override
    FlareDb otherClient() {
        others.add(FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS));
        return others.getLast();
    }

    @AfterEach
    void closeOtherClients() {
        others.forEach(FlareDb::close);
        others.clear();
    }

    @Override
    void stopServers() {
        cluster.close();
    }

    @Test
    void grantsTheLockInOrderOfArrival() throws Exception {
        Bytes name = utf8("ordered");
        HeldLock held = lock(db, name).acquire();
        List<CompletableFuture<HeldLock>> waiters = new ArrayList<>();
        for (int i = 0; i < 4; i++) {
            // A new client has no view, so its ticket comes from a linearizable read.
            waiters.add(enqueue(otherClient(), name));
        }
        for (CompletableFuture<HeldLock> waiter : waiters) {
            held.close();
            assertThat(lock(db, name).tryAcquire(Duration.ZERO)).as("barging").isEmpty();
            held = result(waiter);
        }
        held.close();
        assertThat(keysOf(name)).isEmpty();
    }

    /** The holder stops renewing, as a paused process does, and then uses its old guard. */
    @Test
    void fencesAHolderWhoseLeaseHasExpired() throws Exception {
        Bytes name = utf8("paused");
        FlareDb paused = otherClient();
        HeldLock former = paused.recipes().lock(name, Duration.ofSeconds(1)).acquire();

        paused.close();

        try (HeldLock next = lock(db, name).acquire()) {
            assertThat(former.isHeld()).isFalse();
            result(lossOf(former));
            assertThat(next.token()).isGreaterThan(former.token());
            assertThat(guardedWrite(former)).isInstanceOf(CasBatchResult.Conflict.class);
            assertThat(guardedWrite(next)).isInstanceOf(CasBatchResult.Swapped.class);
        }
    }

    /**
     * The slow contender learns that it has the lock only after the others have tried to get it.
     */
    @Test
    void fastContendersCannotStarveASlowOne() throws Exception {
        Bytes name = utf8("fair");
        CompletableFuture<Void> gate = new CompletableFuture<>();
        AtomicInteger acquisitions = new AtomicInteger();
        AtomicBoolean stop = new AtomicBoolean();
        FlareDb client = otherClient();
        try (Timer timer = new Timer("slow-contender");
                ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            RecipeResources slow =
                    recipes(client, new GatedWatches(client.watches().async(), gate), timer);
            HeldLock first = lock(db, name).acquire();
            CompletableFuture<HeldLock> waiter =
                    locksOf(slow).async().lock(name, LONG_TTL).acquire();
            awaitTrue(() -> keysOf(name).size() == 2);
            List<Future<?>> fast = new ArrayList<>();
            for (int i = 0; i < 3; i++) {
                DistributedLock lock = lock(otherClient(), name);
                fast.add(
                        threads.submit(() -> {
                            while (!stop.get()) {
                                try (HeldLock ignored = lock.acquire()) {
                                    acquisitions.incrementAndGet();
                                }
                            }
                            return null;
                        }));
            }
            try {
                awaitTrue(() -> keysOf(name).size() == 5);
                first.close();
                Optional<HeldLock> barger = lock(db, name).tryAcquire(Duration.ofMillis(200));
                barger.ifPresent(HeldLock::close);
                assertThat(barger).isEmpty();
                assertThat(acquisitions).hasValue(0);
            } finally {
                stop.set(true);
                gate.complete(null);
                result(waiter).close();
            }
            for (Future<?> contender : fast) {
                result(contender);
            }
            slow.close();
        }
    }

    @Test
    void ignoresADelayedHandoffToALeaseThatHasEnded() throws Exception {
        Bytes name = utf8("delayed");
        CompletableFuture<Void> gate = new CompletableFuture<>();
        FlareDb client = otherClient();
        try (Timer timer = new Timer("delayed-contender")) {
            GatedWatches watches = new GatedWatches(client.watches().async(), gate);
            RecipeResources slow = recipes(client, watches, timer);
            db.cas().put(name, utf8("first holder"));
            CompletableFuture<HeldLock> waiter =
                    locksOf(slow).async().lock(name, LONG_TTL).acquire();
            long secondToken;
            try {
                awaitTrue(() -> {
                    db.cas().put(name, utf8("first holder")); // until an event reaches the gate
                    return keysOf(name).size() == 2 && gate.getNumberOfDependents() > 0;
                });
                VersionedValue queued = db.cas().get(keysOf(name).get(1)).orElseThrow();
                LeaseId lease = queued.lease().orElseThrow();
                db.cas().put(name, queued.value(), Expiry.lease(lease)); // a handoff
                secondToken = db.cas().put(name, utf8("second holder"), Expiry.none());
                client.leases().revoke(lease);
                awaitTrue(() -> keysOf(name).size() == 2);
                // The waiter then has the response to its write before it sees the old handoff.
                result(client.cas().async().put(utf8("barrier"), Bytes.EMPTY));
            } finally {
                gate.complete(null);
            }

            db.cas().delete(name, secondToken);

            try (HeldLock held = result(waiter)) {
                assertThat(held.token()).isGreaterThan(secondToken);
            }
            slow.close();
        }
    }

    @Test
    void deadWaiterDelaysTheQueueUntilItsLeaseEnds() throws Exception {
        Bytes name = utf8("dead");
        HeldLock held = lock(db, name).acquire();
        LeaseId dead = db.leases().grantUnmanaged(LONG_TTL);
        Bytes waiterKey = utf8("dead\0waiter/0000000000000001-" + dead);
        db.cas().put(waiterKey, utf8("dead"), Expiry.lease(dead));
        CompletableFuture<HeldLock> waiter = enqueue(otherClient(), name);

        held.close();
        assertThat(waiter).isNotDone();
        db.leases().revoke(dead);

        result(waiter).close();
        assertThat(keysOf(name)).isEmpty();
    }

    @Test
    void closingAClientFailsItsWaitersAndRemovesTheirKeys() throws Exception {
        Bytes name = utf8("closed");
        FlareDb client = otherClient();
        try (HeldLock ignored = lock(db, name).acquire()) {
            CompletableFuture<HeldLock> waiter = enqueue(client, name);

            client.close();

            assertThatThrownBy(() -> result(waiter))
                    .hasCauseInstanceOf(RequestRejectedException.class);
            awaitTrue(() -> keysOf(name).size() == 1);
            assertThatThrownBy(() -> lock(client, name).acquire())
                    .hasMessage("this client is closed");
        }
    }

    @Test
    void holderWaiterAndCacheSurviveARestart() throws Exception {
        Bytes name = utf8("restart");
        HeldLock held = lock(db, name).acquire();
        CompletableFuture<HeldLock> waiter = enqueue(otherClient(), name);
        try (PrefixCache cache = db.recipes().cache(utf8("settings/"));
                FlareDb impatient =
                        FlareDb.connect(
                                cluster.placementAddress(),
                                LocalCluster.CLIENT_OPTIONS.withTimeout(Duration.ofMillis(100)))) {
            cluster.restart(() -> {
                awaitTrue(() -> !cache.isCurrent());
                assertThatThrownBy(() -> lock(impatient, name).tryAcquire(Duration.ZERO))
                        .isInstanceOf(UnavailableException.class);
            });

            db.cas().put(utf8("settings/a"), utf8("1"));
            awaitTrue(() -> cache.isCurrent() && cache.get(utf8("settings/a")).isPresent());
        }
        assertThat(held.isHeld()).isTrue();
        held.close();
        result(waiter).close();
    }

    @Test
    void aWaitWithoutAResponseWithinTheCallTimeoutReportsTheOutage() throws Exception {
        Recipes recipes = patientClient().withTimeout(Duration.ofMillis(50)).recipes();

        assertUnavailableDuringAnOutage(
                () -> recipes.lock("outage/long-wait").tryAcquire(Duration.ofMillis(100)));
    }

    /** The client's own timeout exceeds that of the test. */
    @Test
    void aTimedAttemptWithoutAResponseReturnsNoLock() throws Exception {
        Recipes recipes = patientClient().recipes();
        Duration timeout = Duration.ofMillis(50);
        recipes.lock("outage/pooled-lease", LONG_TTL).acquire().close();

        cluster.restart(() ->
                assertThatCode(
                                () -> {
                                    var pooled = recipes.lock("outage/pooled-lease", LONG_TTL);
                                    assertThat(pooled.tryAcquire(timeout)).isEmpty();
                                    assertThat(recipes.lock("outage/new-lease").tryAcquire(timeout))
                                            .isEmpty();
                                    var reentrant = recipes.reentrantLock("outage/reentrant");
                                    assertThat(reentrant.tryLock(1, TimeUnit.NANOSECONDS))
                                            .isFalse();
                                    var election = recipes.election("outage/election");
                                    assertThat(election.tryCampaign("a", timeout)).isEmpty();
                                })
                        .doesNotThrowAnyException());

        awaitTrue(() -> keysOf(utf8("outage/")).isEmpty());
    }

    @Test
    void theTimeoutOfAViewEndsEachCallDuringAnOutage() {
        FlareDb view = patientClient().withTimeout(Duration.ofMillis(50));
        Recipes recipes = view.recipes();

        assertUnavailableDuringAnOutage(
                () -> recipes.reentrantLock("view/lock").tryLock(),
                () -> recipes.election("view/election").tryCampaign("a", Duration.ZERO),
                () -> recipes.register(utf8("view/key"), utf8("a")),
                () -> recipes.election("view/election").leader(),
                () -> recipes.election("view/election").observe(_ -> {}),
                () -> recipes.cache(utf8("view/")),
                () -> view.typed("view/", Codec.LONG).increment("counter", 1));
    }

    @Test
    void aViewsReleasesEndByItsTimeoutAndContinueAfterTheOutage() throws Exception {
        Recipes recipes = patientClient().withTimeout(Duration.ofSeconds(2)).recipes();
        Leadership leadership = recipes.election("release/election", LONG_TTL).campaign("a");
        HeldLock held = recipes.lock("release/lock", LONG_TTL).acquire();
        Registration registration =
                Awaitility.await()
                        .atMost(Duration.ofMinutes(1))
                        .ignoreException(UnavailableException.class)
                        .until(
                                () -> recipes.register(utf8("release/key"), utf8("a"), LONG_TTL),
                                Objects::nonNull);

        cluster.restart(() -> {
            var proclaimed = leadership.proclaimAsync(utf8("b"));
            var closed =
                    CompletableFuture.allOf(
                            leadership.closeAsync(), held.closeAsync(), registration.closeAsync());
            assertThatThrownBy(() -> result(proclaimed)).hasCauseInstanceOf(FlareDbException.class);
            awaitTrue(closed::isDone);
        });

        awaitTrue(() -> keysOf(utf8("release/")).isEmpty());
    }

    @Test
    void aProclaimThatExceedsTheTimeoutOfItsViewKeepsTheLeadership() throws Exception {
        Recipes recipes = otherClient().withTimeout(Duration.ofMillis(1)).recipes();
        Leadership leadership = recipes.election("hasty", LONG_TTL).campaign("a");

        for (int i = 0; i < 50; i++) {
            result(leadership.proclaimAsync(utf8("b")).exceptionally(timedOut -> false));
            assertThat(leadership.isHeld()).isTrue();
        }
    }

    @Test
    void aProclaimContinuesAfterTheTimeoutOfItsViewAndUpdatesTheToken() throws Exception {
        Recipes recipes = patientClient().withTimeout(Duration.ofMillis(50)).recipes();
        Leadership leadership = recipes.election("late-proclaim", LONG_TTL).campaign("a");
        CompletableFuture<Throwable> failure = new CompletableFuture<>();

        cluster.restart(() ->
                failure.complete(leadership.proclaimAsync(utf8("b")).handle((_, e) -> e).join()));

        assertThat(result(failure)).isInstanceOf(OutcomeUnknownException.class);
        var unknown = (OutcomeUnknownException) result(failure);
        Awaitility.await()
                .atMost(Duration.ofMinutes(1))
                .ignoreException(OutcomeUnknownException.class)
                .until(unknown::resolve, WriteOutcome.Swap.class::isInstance);
        assertThat(db.cas().get(utf8("late-proclaim")).orElseThrow().value()).isEqualTo(utf8("b"));
        assertThat(leadership.isHeld()).isTrue();
        assertThat(guardedWrite(leadership)).isInstanceOf(CasBatchResult.Swapped.class);
    }

    @Test
    void closingAClientAwaitsTheReleaseOfALock() throws Exception {
        assertClosingAwaitsTheRelease(
                utf8("closing/lock"),
                (recipes, key) -> recipes.lock(key, LONG_TTL).acquire()::closeAsync);
    }

    @Test
    void closingAClientAwaitsAReleaseBehindAProclaim() throws Exception {
        assertClosingAwaitsTheRelease(
                utf8("closing/election"),
                (recipes, key) -> {
                    Leadership leadership = recipes.election(key, LONG_TTL).campaign("a");
                    return () ->
                            List.of(leadership.proclaimAsync(utf8("b")), leadership.closeAsync());
                });
    }

    @Test
    void closingAClientAwaitsTheReleaseOfARegistration() throws Exception {
        assertClosingAwaitsTheRelease(
                utf8("closing/registration"),
                (recipes, key) -> recipes.register(key, utf8("a"), LONG_TTL)::closeAsync);
    }

    private interface KeyHolder {
        /** Takes a key, and returns an action that starts its release. */
        Supplier<?> take(Recipes recipes, Bytes key) throws InterruptedException;
    }

    /** Releases a key and closes its client during an outage. */
    private void assertClosingAwaitsTheRelease(Bytes key, KeyHolder holder) throws Exception {
        FlareDb client = patientClient();
        try (Timer timer = stoppedTimer()) {
            RecipeResources recipes = recipes(client, client.watches().async(), timer);
            Supplier<?> release = holder.take(locksOf(recipes), key);
            FutureTask<?> close =
                    new FutureTask<>(() -> {
                        recipes.close();
                        client.close();
                        return true;
                    });

            cluster.restart(() -> {
                var _ = release.get();
                Thread closer = Thread.ofPlatform().daemon().start(close);
                awaitTrue(() -> close.isDone() || closer.getState() == Thread.State.WAITING);
            });

            result(close);
            assertThat(keysOf(key)).isEmpty();
        }
    }

    @Test
    void closingAClientRepeatsARevocationThatWaitsForItsRetry() throws Exception {
        Bytes name = utf8("retried");
        FlareDb writer = otherClient();
        AtomicBoolean unavailable = new AtomicBoolean();
        Function<Duration, Deadline> deadlines =
                timeout -> {
                    if (unavailable.get()) {
                        throw new UnavailableException("injected failure");
                    }
                    return Deadline.after(timeout);
                };
        try (FlareDb failing =
                        DefaultFlareDb.connect(
                                cluster.placementAddress(),
                                LocalCluster.CLIENT_OPTIONS,
                                deadlines);
                Timer timer = stoppedTimer()) {
            RecipeResources recipes =
                    new RecipeResources(
                            (AsyncCasClient) writer.cas().async(),
                            (AsyncLeaseClient) failing.leases().async(),
                            new SilentWatches(),
                            timer,
                            ForkJoinPool.commonPool());
            HeldLock held = locksOf(recipes).lock(name, LONG_TTL).acquire();
            writer.close(); // the delete fails, so the release revokes the lease
            unavailable.set(true);
            held.close();
            unavailable.set(false);

            recipes.close();

            assertThat(keysOf(name)).isEmpty();
        }
    }

    /** Returns a timer that runs no action until it is closed. */
    private Timer stoppedTimer() {
        Timer timer = new Timer("stopped");
        timer.after(0, testEnded::join);
        return timer;
    }

    @Test
    void closingALeaseEndsByTheTimeoutOfItsView() {
        FlareDb view = patientClient().withTimeout(Duration.ofSeconds(2));
        List<Lease> leases = new ArrayList<>();
        Awaitility.await()
                .atMost(Duration.ofMinutes(1))
                .ignoreExceptionsInstanceOf(FlareDbException.class)
                .until(() -> leases.add(view.leases().grant(LONG_TTL)));
        leases.add(view.leases().keepAlive(db.leases().grantUnmanaged(LONG_TTL)));

        cluster.restart(() -> {
            var closed = leases.stream().map(Lease::closeAsync).toList();
            awaitTrue(() -> closed.stream().allMatch(Future::isDone));
        });
    }

    @Test
    void releasesALockWhoseGrantArrivesAfterTheTimeout() throws Exception {
        Bytes name = utf8("late-grant");
        CompletableFuture<Void> written = new CompletableFuture<>();
        CompletableFuture<Void> timedOut = new CompletableFuture<>();
        AtomicBoolean hasScanned = new AtomicBoolean();
        Executor delaysTheWrite =
                task -> {
                    if (hasScanned.getAndSet(true)) {
                        written.complete(null);
                        var _ = timedOut.thenRun(task);
                    } else {
                        task.run();
                    }
                };
        try (Timer timer = new Timer("late-grant");
                FlareDb slow =
                        FlareDb.connect(
                                cluster.placementAddress(),
                                LocalCluster.CLIENT_OPTIONS.withExecutor(delaysTheWrite))) {
            RecipeResources recipes =
                    new RecipeResources(
                            (AsyncCasClient) slow.cas().async(),
                            (AsyncLeaseClient) db.leases().async(),
                            new SilentWatches(),
                            timer,
                            ForkJoinPool.commonPool());
            timer.after(0, written::join); // the time runs out only after the write
            var attempt =
                    locksOf(recipes).async().lock(name, LONG_TTL).tryAcquire(Duration.ofNanos(1));

            assertThat(result(attempt)).isEmpty();
            assertThat(keysOf(name)).containsExactly(name);
            timedOut.complete(null);

            awaitTrue(() -> keysOf(name).isEmpty());
            recipes.close();
        }
    }

    @Test
    void cacheReportsAnOutageWhileAListenerBlocks() throws Exception {
        CompletableFuture<Void> blocked = new CompletableFuture<>();
        try (PrefixCache cache = db.recipes().cache(utf8("stuck/"))) {
            cache.addListener((_, _) -> {
                blocked.complete(null);
                testEnded.join();
            });
            db.cas().put(utf8("stuck/a"), utf8("1"));
            result(blocked);

            cluster.restart(() -> awaitTrue(() -> !cache.isCurrent()));

            awaitTrue(cache::isCurrent);
        }
    }

    @Test
    void uncontendedHolderWatchesAllKeysAndNarrowsItsWatchIfTheQueueIsLong() throws Exception {
        Bytes name = utf8("narrowed");
        DeferredWatches watches = new DeferredWatches(db.watches().async());
        try (Timer timer = new Timer("narrowed");
                Lease waiters = db.leases().grant(LONG_TTL)) {
            RecipeResources recipes = recipes(db, watches, timer);
            HeldLock held = locksOf(recipes).lock(name, LONG_TTL).acquire();
            Bytes last = name;
            for (int ticket = 1; ticket <= 40; ticket++) {
                last = name.concat(utf8("\0waiter/%016x-%032x".formatted(ticket, ticket)));
                db.cas().put(last, Bytes.EMPTY, Expiry.lease(waiters.id()));
            }

            watches.gate.complete(null);

            awaitTrue(() -> watches.ranges.size() == 2);
            assertThat(watches.ranges.getFirst().contains(last)).isTrue();
            assertThat(watches.ranges.getLast().contains(last)).isFalse();
            db.cas().delete(name, held.token());
            awaitTrue(() -> !held.isHeld());
            recipes.close();
        }
    }

    private FlareDb patientClient() {
        others.add(
                FlareDb.connect(
                        cluster.placementAddress(),
                        LocalCluster.CLIENT_OPTIONS.withTimeout(Duration.ofHours(1))));
        return others.getLast();
    }

    private void assertUnavailableDuringAnOutage(Callable<?>... calls) {
        cluster.restart(() -> {
            for (Callable<?> call : calls) {
                FutureTask<?> task = new FutureTask<>(call);
                Thread.startVirtualThread(task);
                assertThatThrownBy(() -> result(task))
                        .hasCauseInstanceOf(UnavailableException.class);
            }
        });
    }

    @Test
    void registrationKeepsItsKeyThroughAnOutageThatIsLongerThanItsTtl() {
        Bytes key = utf8("instances/outage");
        try (Registration registration =
                otherClient().recipes().register(key, utf8("a"), Duration.ofSeconds(6))) {
            VersionedValue written = db.cas().get(key).orElseThrow();

            cluster.restart(() -> awaitTrue(() -> !registration.isRegistered()));

            awaitTrue(registration::isRegistered);
            assertThat(db.cas().get(key)).contains(written);
        }
    }

    @Test
    void holderWithAStalledWatchNoticesThatItsLockWasBroken() throws Exception {
        Bytes name = utf8("stalled");
        try (Timer timer = new Timer("stalled-holder")) {
            RecipeResources stalled = recipes(db, new SilentWatches(), timer);
            HeldLock held = locksOf(stalled).lock(name, Duration.ofSeconds(2)).acquire();

            db.cas().delete(name, held.token());

            result(lossOf(held));
            stalled.close();
        }
    }

    @Test
    void holderThatCannotReadItsLockGivesItUp() throws Exception {
        Bytes name = utf8("unconfirmed");
        FlareDb reader = otherClient();
        try (Timer timer = new Timer("unconfirmed-holder")) {
            AsyncWatches watches = reader.watches().async();
            RecipeResources recipes =
                    new RecipeResources(
                            (AsyncCasClient) reader.cas().async(),
                            (AsyncLeaseClient) db.leases().async(),
                            watches,
                            timer,
                            ForkJoinPool.commonPool());
            HeldLock held = locksOf(recipes).lock(name, Duration.ofSeconds(1)).acquire();

            reader.close(); // the lease can still be renewed

            result(lossOf(held));
            lock(db, name).acquire().close();
            recipes.close();
        }
    }

    @Test
    void handoffInALongQueueNotifiesFewClients() throws Exception {
        int count = 150;
        Bytes name = utf8("long-queue");
        AtomicInteger events = new AtomicInteger();
        ClientMetrics metrics =
                new ClientMetrics() {
                    @Override
                    public void watchEventDelivered(boolean resync) {
                        events.incrementAndGet();
                    }
                };
        List<RecipeResources> clients = new ArrayList<>();
        try (Timer timer = new Timer("long-queue");
                FlareDb shared =
                        FlareDb.connect(
                                cluster.placementAddress(),
                                LocalCluster.CLIENT_OPTIONS.withMetrics(metrics))) {
            HeldLock held = lock(db, name).acquire();
            List<CompletableFuture<HeldLock>> waiters = new ArrayList<>();
            for (int i = 0; i < count; i++) {
                clients.add(recipes(shared, shared.watches().async(), timer));
                waiters.add(locksOf(clients.getLast()).async().lock(name, LONG_TTL).acquire());
                awaitTrue(() -> keysOf(name).size() == waiters.size() + 1);
            }
            List<CompletableFuture<HeldLock>> leaving = waiters.subList(40, 50);
            leaving.forEach(waiter -> waiter.cancel(false));
            leaving.clear();

            for (CompletableFuture<HeldLock> waiter : waiters) {
                held.close();
                held = result(waiter);
            }
            held.close();

            assertThat(events.get() / count).as("events per acquisition").isLessThan(60);
            clients.forEach(RecipeResources::close);
        }
    }

    /** Records the watched ranges, and opens no watch until the gate is complete. */
    private static final class DeferredWatches implements AsyncWatches {
        final CompletableFuture<Void> gate = new CompletableFuture<>();
        final List<KeyRange> ranges = new CopyOnWriteArrayList<>();
        private final AsyncWatches watches;

        DeferredWatches(AsyncWatches watches) {
            this.watches = watches;
        }

        @Override
        public CompletableFuture<Watch> watch(
                KeyRange range, WatchOptions options, WatchListener listener) {
            ranges.add(range);
            return gate.thenCompose(_ -> watches.watch(range, options, listener));
        }

        @Override
        public CompletableFuture<Watch> watch(
                Bytes key, WatchOptions options, WatchListener listener) {
            return watch(new KeyRange(key, key.next()), options, listener);
        }
    }

    /** Neither establishes nor fails a watch. */
    private static final class SilentWatches implements AsyncWatches {
        @Override
        public CompletableFuture<Watch> watch(
                KeyRange range, WatchOptions options, WatchListener listener) {
            return new CompletableFuture<>();
        }

        @Override
        public CompletableFuture<Watch> watch(
                Bytes key, WatchOptions options, WatchListener listener) {
            return new CompletableFuture<>();
        }
    }

    private static RecipeResources recipes(FlareDb client, AsyncWatches watches, Timer timer) {
        return new RecipeResources(
                (AsyncCasClient) client.cas().async(),
                (AsyncLeaseClient) client.leases().async(),
                watches,
                timer,
                ForkJoinPool.commonPool());
    }

    private static Recipes locksOf(RecipeResources resources) {
        FlareDbOptions options = LocalCluster.CLIENT_OPTIONS;
        return new RecipeClient(
                resources,
                new SilentWatches(),
                ForkJoinPool.commonPool(),
                OperationRunner.direct(options, new OperationRunner.Lifecycle(options)),
                options.timeout());
    }

    /** Holds back the first write, and therefore all later events, until a future completes. */
    private record GatedWatches(AsyncWatches watches, CompletableFuture<Void> gate)
            implements AsyncWatches {
        @Override
        public CompletableFuture<Watch> watch(
                KeyRange range, WatchOptions options, WatchListener listener) {
            return watches.watch(
                    range,
                    options,
                    event -> {
                        if (event instanceof WatchEvent.Put put && !put.initial()) {
                            gate.join();
                        }
                        listener.onEvent(event);
                    });
        }

        @Override
        public CompletableFuture<Watch> watch(
                Bytes key, WatchOptions options, WatchListener listener) {
            return watch(new KeyRange(key, key.next()), options, listener);
        }
    }
}

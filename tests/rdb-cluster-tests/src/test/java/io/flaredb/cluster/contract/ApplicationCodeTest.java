package io.flaredb.cluster.contract;

import static io.flaredb.bytes.Bytes.utf8;
import static java.util.concurrent.TimeUnit.MINUTES;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import com.google.common.util.concurrent.Uninterruptibles;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasOperation;
import io.flaredb.client.FlareDb;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.recipe.ElectedLeader;
import io.flaredb.client.recipe.ElectionListener;
import io.flaredb.client.transaction.AsyncTransaction;
import io.flaredb.client.transaction.Transaction;
import io.flaredb.client.typed.Codec;
import io.flaredb.client.typed.TypedEvent;
import io.flaredb.client.watch.WatchObserver;
import io.flaredb.cluster.LocalCluster;
import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks how the client calls the application's code. Both backends share that part. */
@SuppressWarnings("NullAway.Init") // open sets the field
class ApplicationCodeTest {
    private static final Bytes VALUE = utf8("1");
    private static final Bytes OUTER = utf8("outer");
    private static final Bytes INNER = utf8("inner");

    private static FlareDb db;

    @BeforeAll
    static void open(@TempDir Path dataDir) {
        db = FlareDb.openEmbedded(dataDir, LocalCluster.CLIENT_OPTIONS);
    }

    @AfterAll
    static void close() {
        db.close();
    }

    /** Throws a checked exception as Kotlin does. */
    @SuppressWarnings("unchecked")
    private static <E extends Throwable> RuntimeException raise(Throwable failure) throws E {
        throw (E) failure;
    }

    @Test
    void cacheContinuesAfterACheckedExceptionOfAListener() {
        var view = db.typed("cache/", Codec.STRING);
        List<String> seenByOther = new CopyOnWriteArrayList<>();
        try (var cache = view.cache()) {
            cache.addListener((key, entry) -> {
                throw raise(new IOException("reload failed"));
            });
            cache.addListener((key, entry) -> seenByOther.add(key));

            view.put("a", "1");
            view.put("b", "2");

            await().until(() -> seenByOther.equals(List.of("a", "b")));
        }
    }

    @Test
    void checkedExceptionEndsAWatchWithOnError() throws Exception {
        var view = db.typed("watch/", Codec.STRING);
        var thrown = new IOException("reload failed");
        var reported = new CompletableFuture<Throwable>();
        view.watch(
                new WatchObserver<>() {
                    @Override
                    public void onEvent(TypedEvent<String> event) {
                        throw raise(thrown);
                    }

                    @Override
                    public void onError(Throwable error) {
                        reported.complete(error);
                    }
                });

        view.put("a", "1");

        assertThat(reported.get(1, MINUTES)).isSameAs(thrown);
    }

    @Test
    void checkedExceptionEndsAnElectionObserverWithOnError() throws Exception {
        var thrown = new IOException("reload failed");
        var reported = new CompletableFuture<Throwable>();

        db.recipes()
                .election("election")
                .observe(
                        new ElectionListener() {
                            @Override
                            public void onLeader(Optional<ElectedLeader> leader) {
                                throw raise(thrown);
                            }

                            @Override
                            public void onError(Throwable error) {
                                reported.complete(error);
                            }
                        });

        assertThat(reported.get(1, MINUTES)).isSameAs(thrown);
    }

    @Test
    void functionsRethrowTheirOwnCheckedException() {
        var thrown = new IOException("not found");

        assertThatThrownBy(() ->
                        db.transaction(tx -> {
                            throw raise(thrown);
                        }))
                .isSameAs(thrown);
        assertThatThrownBy(() ->
                        db.cas()
                                .update(
                                        OUTER,
                                        old -> {
                                            throw raise(thrown);
                                        }))
                .isSameAs(thrown);
    }

    @Test
    void callbacksHaveTheContextClassLoaderOfTheirRegistration() throws Exception {
        var view = db.typed("loader/", Codec.STRING);
        Map<String, ClassLoader> seen = new ConcurrentHashMap<>();
        Consumer<String> record =
                name -> seen.put(name, Thread.currentThread().getContextClassLoader());
        Thread thread = Thread.currentThread();
        ClassLoader first = thread.getContextClassLoader();
        try (var cache = view.cache();
                var loader = new URLClassLoader(new URL[0], first)) {
            cache.addListener((key, entry) -> record.accept("first"));
            view.put("a", "1"); // starts a listener thread, which inherits the first loader
            await().until(() -> seen.containsKey("first"));
            var lease = db.leases().grant(Duration.ofMinutes(5));
            thread.setContextClassLoader(loader);
            try {
                cache.addListener((key, entry) -> record.accept("cache"));
                view.watch(event -> record.accept("watch"));
                lease.onLost(() -> record.accept("lease"));
                db.transactionAsync(
                                tx -> {
                                    record.accept("body");
                                    return tx.get(OUTER).thenRun(() -> record.accept("read"));
                                })
                        .thenRun(() -> record.accept("stage"));
            } finally {
                thread.setContextClassLoader(first);
            }

            view.put("a", "2");
            db.leases().revoke(lease.id());

            await().until(() -> seen.size() == 7);
            assertThat(seen.remove("first")).isSameAs(first);
            assertThat(seen).allSatisfy((name, used) -> assertThat(used).as(name).isSameAs(loader));
        }
    }

    static Stream<Named<Runnable>> writes() {
        return Stream.of(
                Named.of("put", () -> db.cas().put(INNER, VALUE)),
                Named.of("compare-and-swap", () -> db.cas().put(INNER, 0, VALUE)),
                Named.of(
                        "put through a view",
                        () -> db.withTimeout(Duration.ofMinutes(1)).cas().put(INNER, VALUE)),
                Named.of("increment", () -> db.cas().increment(INNER, 1)),
                Named.of("update", () -> db.cas().update(INNER, old -> VALUE)),
                Named.of("batch", () -> db.cas().batch(List.of(CasOperation.put(INNER, VALUE)))),
                Named.of(
                        "range deletion", () -> db.cas().deleteRange(KeyRange.startingWith(INNER))),
                Named.of("typed put", () -> db.typed("", Codec.LONG).put("inner", 1L)),
                Named.of("put whose future is dropped", () -> db.cas().async().put(INNER, VALUE)),
                Named.of(
                        "transaction",
                        () ->
                                db.transaction(tx -> {
                                    tx.put(INNER, VALUE);
                                    return null;
                                })));
    }

    @Test
    void rawWriteBesideTheTransactionIsRejectedWithItsOwnAdvice() {
        assertThatThrownBy(() -> db.runTransaction(tx -> db.raw().put(INNER, VALUE)))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessageContaining("raw keys cannot be part of a transaction");

        assertNothingIsWritten();
    }

    @ParameterizedTest
    @MethodSource("writes")
    void writeBesideTheTransactionFailsItWithoutEffect(Runnable write) {
        assertThatThrownBy(() ->
                        db.transaction(tx -> {
                            tx.put(OUTER, VALUE);
                            write.run();
                            return null;
                        }))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessageContaining("view.in(tx).put(key, value)");

        assertNothingIsWritten();
    }

    @ParameterizedTest
    @MethodSource("writes")
    void writeInALaterStageOfAnAsynchronousBodyIsRejected(Runnable write) {
        var afterOwnRead = db.transactionAsync(tx -> tx.get(OUTER).thenRun(write));
        var afterPlainRead = db.transactionAsync(tx -> db.cas().async().get(OUTER).thenRun(write));

        assertThatThrownBy(afterOwnRead::join).hasCauseInstanceOf(InvalidRequestException.class);
        assertThatThrownBy(afterPlainRead::join).hasCauseInstanceOf(InvalidRequestException.class);
        assertNothingIsWritten();
    }

    @ParameterizedTest
    @MethodSource("writes")
    void updateWhoseFunctionWritesTheSameKeyFailsWithoutEffect(Runnable write) {
        assertThatThrownBy(() ->
                        db.cas()
                                .update(
                                        INNER,
                                        old -> {
                                            write.run();
                                            return VALUE;
                                        }))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessageContaining("the function that updates key");

        assertNothingIsWritten();
    }

    private static void assertNothingIsWritten() {
        assertThat(db.cas().batchGet(List.of(OUTER, INNER))).isEmpty();
        assertThat(db.raw().get(INNER)).isEmpty();
    }

    @Test
    void writeIsRejectedAfterAStageThatAnotherThreadCompletes() {
        Runnable write = () -> db.typed("", Codec.LONG).put("inner", 1L);
        Executor threads = task -> Thread.ofPlatform().start(task);
        List<BiFunction<CompletableFuture<?>, CompletableFuture<Void>, CompletableFuture<?>>>
                chains =
                        List.of(
                                (read, call) -> read.thenCompose(value -> call).thenRun(write),
                                (read, call) -> read.thenComposeAsync(value -> call).thenRun(write),
                                (read, call) ->
                                        read.thenCombine(call, (value, response) -> true)
                                                .thenRun(write),
                                (read, call) -> read.thenRunAsync(write),
                                (read, call) -> read.thenRunAsync(write, threads),
                                (read, call) -> read.thenAcceptAsync(value -> write.run(), threads),
                                (read, call) ->
                                        read.thenApplyAsync(
                                                value -> {
                                                    write.run();
                                                    return true;
                                                },
                                                threads),
                                (read, call) ->
                                        read.thenComposeAsync(
                                                value -> {
                                                    write.run();
                                                    return call;
                                                },
                                                threads),
                                (read, call) ->
                                        read.thenComposeAsync(value -> call, threads)
                                                .thenRun(write));

        for (var chain : chains) {
            var call = new CompletableFuture<Void>();
            var readEnded = new CompletableFuture<Void>();
            var transaction =
                    db.transactionAsync(tx -> {
                        var read = db.typed("", Codec.LONG).in(tx).get("outer");
                        var body = chain.apply(read, call);
                        read.join();
                        readEnded.complete(null);
                        return body;
                    });
            readEnded.join();
            call.complete(null);

            assertThatThrownBy(transaction::join).hasCauseInstanceOf(InvalidRequestException.class);
            assertNothingIsWritten();
        }
    }

    @Test
    void writeIsRejectedAfterAPlainReadOfABlockingBody(@TempDir Path dataDir) {
        BlockingQueue<Runnable> completions = new LinkedBlockingQueue<>();
        try (FlareDb own =
                FlareDb.openEmbedded(
                        dataDir, LocalCluster.CLIENT_OPTIONS.withExecutor(completions::add))) {
            assertThatThrownBy(() ->
                            own.runTransaction(tx -> {
                                own.cas()
                                        .async()
                                        .get(OUTER)
                                        .thenRun(() -> own.cas().put(INNER, VALUE));
                                TransactionContract.onAnotherThread(
                                        Uninterruptibles.takeUninterruptibly(completions));
                            }))
                    .isInstanceOf(InvalidRequestException.class);

            assertThat(own.cas().get(INNER)).isEmpty();
        }
    }

    /** A body may fill a cache of futures, on which other requests then depend. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void otherCodeMayWriteAfterAReadThatABodyShares(boolean composes, @TempDir Path dataDir)
            throws Exception {
        BlockingQueue<Runnable> tasks = new LinkedBlockingQueue<>();
        try (FlareDb own =
                FlareDb.openEmbedded(
                        dataDir, LocalCluster.CLIENT_OPTIONS.withExecutor(tasks::add))) {
            var cache = new CompletableFuture<CompletableFuture<?>>();
            var gate = new CompletableFuture<Void>();
            var transaction =
                    own.transactionAsync(tx -> {
                        cache.complete(own.typed("", Codec.LONG).async().get("price"));
                        return gate;
                    });
            runUntilDone(cache, tasks);

            CompletableFuture<?> read =
                    composes ? cache.thenCompose(cached -> cached) : cache.join();
            runUntilDone(read.thenRun(() -> own.cas().put(INNER, VALUE)), tasks);
            gate.complete(null);
            runUntilDone(transaction, tasks);

            assertThat(read.thenCompose(CompletableFuture::completedFuture)).isDone();
            assertThat(own.cas().get(INNER)).isPresent();
        }
    }

    private static void runUntilDone(CompletableFuture<?> future, BlockingQueue<Runnable> tasks)
            throws Exception {
        while (!future.isDone()) {
            Objects.requireNonNull(tasks.poll(1, MINUTES)).run();
        }
        future.get();
    }

    @Test
    void writeOfAKeyThatTheBodyHasReadOutsideTheTransactionIsRejected() {
        var view = db.typed("", Codec.LONG);
        List<Consumer<Transaction>> bodies =
                List.of(
                        tx -> view.in(tx).put("inner", view.get("inner").isPresent() ? 2L : 1L),
                        tx -> {
                            db.cas().batchGet(List.of(OUTER, INNER));
                            tx.put(utf8("debit"), VALUE);
                            var ignored = catchThrowable(() -> tx.delete(INNER));
                        });

        for (var body : bodies) {
            assertThatThrownBy(() -> db.runTransaction(body))
                    .isInstanceOf(InvalidRequestException.class)
                    .hasMessageContainingAll("\"inner\"", "view.in(tx).get(key)");
        }
        assertNothingIsWritten();
    }

    @Test
    void bodyMayReadOutsideTheTransactionIfNoUpdateCanBeLost() {
        Bytes checked = utf8("plain/checked");
        Bytes counter = utf8("plain/counter");
        Bytes scanned = utf8("plain/scanned");

        db.runTransaction(tx -> {
            db.cas().batchGet(List.of(checked, counter, scanned));
            tx.get(checked);
            tx.put(checked, VALUE);
            tx.increment(counter, 1);
            tx.scan(KeyRange.startingWith(scanned));
            tx.put(scanned, VALUE);
            tx.put(utf8("plain/unread"), VALUE);
        });

        assertThat(db.cas().count(KeyRange.startingWith(utf8("plain/")))).isEqualTo(4);
    }

    @Test
    void blockingBodyThatReturnsAFutureCommitsNothing() {
        assertThatThrownBy(() ->
                        db.transaction(tx -> {
                            tx.put(OUTER, VALUE);
                            return new CompletableFuture<Void>()
                                    .thenRun(() -> tx.put(INNER, VALUE));
                        }))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessageContaining("transactionAsync");

        assertNothingIsWritten();
    }

    @Test
    void bodyMayUseRecipes() {
        db.runTransaction(tx -> {
            var recipes = db.recipes().async();
            recipes.lock("recipes/lock").acquire().join().closeAsync().join();
            recipes.register(utf8("recipes/member"), VALUE).join().closeAsync().join();
        });
    }

    @Test
    void listenerThatSyncsItsOwnCacheFailsAtOnce() throws Exception {
        var view = db.typed("own/", Codec.STRING);
        var failure = new CompletableFuture<Throwable>();
        try (var cache = view.cache()) {
            cache.addListener((key, entry) -> failure.complete(catchThrowable(cache::sync)));

            view.put("a", "1");

            assertThat(failure.get(1, MINUTES)).isInstanceOf(InvalidRequestException.class);
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void asynchronousLoopOfThousandsOfStagesCompletes(boolean withOtherStages) {
        assertThat(db.transactionAsync(tx -> countDown(tx, 5_000, withOtherStages)).join().value())
                .isZero();
    }

    private static CompletableFuture<Integer> countDown(
            AsyncTransaction tx, int left, boolean withOtherStages) {
        if (left == 0) {
            return CompletableFuture.completedFuture(0);
        }
        return tx.get(OUTER)
                .thenComposeAsync(read ->
                        withOtherStages
                                ? CompletableFuture.runAsync(() -> {})
                                        .thenCompose(done -> countDown(tx, left - 1, true))
                                : countDown(tx, left - 1, false));
    }

    @Test
    void stageAfterTheTransactionMayWrite() {
        Bytes key = utf8("after");

        db.transactionAsync(tx -> tx.get(key))
                .thenCompose(read -> db.cas().async().put(key, VALUE))
                .join();

        assertThat(db.cas().get(key)).isPresent();
    }

    @Test
    void unrelatedTaskOfAForkJoinPoolMayWriteWhileABodyWaits() throws Exception {
        Bytes key = utf8("unrelated");
        var lock = db.recipes().lock("gate");
        var gate = lock.acquire();
        try (var pool = new ForkJoinPool(1)) {
            pool.submit(() ->
                            db.transaction(tx -> {
                                // The task enters the queue of this thread, and ends its wait for
                                // the lock.
                                CompletableFuture.supplyAsync(() -> db.cas().put(key, VALUE), pool)
                                        .whenComplete((version, error) -> gate.close());
                                try (var held = lock.acquire()) {
                                    return null;
                                } catch (InterruptedException e) {
                                    throw new AssertionError(e);
                                }
                            }))
                    .get(1, MINUTES);
        }

        assertThat(db.cas().get(key)).isPresent();
    }

    @Test
    void unrelatedTaskOfAForkJoinPoolMayWriteWhileABodyJoins() throws Exception {
        Bytes key = utf8("joined");
        try (var pool = new ForkJoinPool(1)) {
            pool.submit(
                            () -> {
                                // The task enters the queue of this thread, so join() runs it.
                                var unrelated =
                                        CompletableFuture.supplyAsync(
                                                () -> db.cas().put(key, VALUE), pool);
                                return db.transaction(tx -> unrelated.join());
                            })
                    .get(1, MINUTES);
        }

        assertThat(db.cas().get(key)).isPresent();
    }

    @Test
    void unknownOutcomeOfAnotherWriteIsNotTheOutcomeOfTheOperation() {
        var foreign = new OutcomeUnknownException("another client's write");

        assertThatThrownBy(() ->
                        db.transaction(tx -> {
                            throw foreign;
                        }))
                .isInstanceOf(RequestRejectedException.class)
                .hasRootCause(foreign);
        var wrappedTwice = new CompletionException(new CompletionException(foreign));
        assertThatThrownBy(
                        db.transactionAsync(tx -> CompletableFuture.failedFuture(wrappedTwice))
                                ::join)
                .hasCauseInstanceOf(RequestRejectedException.class);
        assertThatThrownBy(() ->
                        db.cas()
                                .update(
                                        OUTER,
                                        old -> {
                                            throw foreign;
                                        }))
                .isInstanceOf(RequestRejectedException.class)
                .hasRootCause(foreign);
    }

    @Test
    void cancelledTransactionDoesNotCommit(@TempDir Path dataDir) {
        var options = LocalCluster.CLIENT_OPTIONS.withExecutor(Runnable::run).withMaxInFlight(1);
        try (FlareDb single = FlareDb.openEmbedded(dataDir, options)) {
            var body = new CompletableFuture<Void>();
            var transaction =
                    single.transactionAsync(tx -> {
                        tx.put(OUTER, VALUE);
                        return body;
                    });

            assertThat(transaction.cancel(false)).isTrue();
            body.complete(null);

            // The only permit is free once the transaction has ended.
            var stored =
                    await().ignoreExceptions().until(() -> single.cas().get(OUTER), found -> true);
            assertThat(stored).isEmpty();
        }
    }
}

package io.flaredb.cluster.contract;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.recipe.HeldLock;
import io.flaredb.client.recipe.Leadership;
import io.flaredb.client.recipe.Registration;
import io.flaredb.client.typed.Codec;
import io.flaredb.client.typed.DecodingException;
import io.flaredb.client.typed.TypedCache;
import io.flaredb.client.typed.TypedEntry;
import io.flaredb.client.typed.TypedEvent;
import io.flaredb.client.typed.TypedKv;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchObserver;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.cluster.LocalCluster;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.AfterParameterizedClassInvocation;
import org.junit.jupiter.params.BeforeParameterizedClassInvocation;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Typed views, embedded and remote. Each test has its own prefix. */
@ParameterizedClass
@ValueSource(strings = {"embedded", "remote"})
@Timeout(120)
@SuppressWarnings("NullAway.Init")
class TypedKvTest {
    private static final Expiry HOUR = Expiry.after(Duration.ofHours(1));

    @TempDir static Path directory;
    private static FlareDb db;
    private static @Nullable LocalCluster cluster;

    @Parameter String backend;
    private final String prefix = UUID.randomUUID() + "/";
    private final TypedKv<Long> numbers = db.typed(prefix, Codec.LONG);
    private final TypedKv<String> texts = db.typed(prefix, Codec.STRING);

    @BeforeParameterizedClassInvocation
    static void start(String backend) {
        Path data = directory.resolve(backend);
        cluster = backend.equals("remote") ? LocalCluster.start(data) : null;
        db =
                cluster == null
                        ? FlareDb.openEmbedded(data, LocalCluster.CLIENT_OPTIONS)
                        : FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS);
    }

    @AfterParameterizedClassInvocation
    static void stop() {
        db.close();
        if (cluster != null) {
            cluster.close();
        }
    }

    @Test
    void longerPrefixSelectsAPartOfTheViewWithTheSameKeys() throws Exception {
        List.of("ada/1", "ada/2", "ada0", "bob/1").forEach(key -> numbers.put(key, 1L));
        TypedKv<Long> ada = numbers.startingWith("ada/");
        var watched = new CompletableFuture<String>();

        try (var cache = ada.cache();
                var watch =
                        ada.async()
                                .watch(WatchOptions.DEFAULT, event -> watched.complete(event.key()))
                                .join()) {
            assertThat(ada.count()).isEqualTo(2);
            assertThat(ada.async().count().join()).isEqualTo(2);
            assertThat(ada.scan()).extracting(TypedEntry::key).containsExactly("ada/1", "ada/2");
            assertThat(ada.scan("ada/2", "z", ScanOptions.DEFAULT))
                    .extracting(TypedEntry::key)
                    .containsExactly("ada/2");
            assertThat(ada.scan("b", "c", ScanOptions.DEFAULT)).isEmpty();
            assertThat(db.transaction(tx -> ada.in(tx).scan()).value()).hasSize(2);
            assertThat(cache.entries())
                    .extracting(TypedEntry::key)
                    .containsExactly("ada/1", "ada/2");
            numbers.put("bob/2", 1L);
            ada.put("ada/3", 1L);
            assertThat(watched.get()).isEqualTo("ada/3");
        }
        assertThatThrownBy(() -> ada.get("1"))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessage("key \"1\" is outside the view; it must start with \"ada/\"");
    }

    @Test
    void viewTakesPartInAnAsynchronousTransaction() {
        numbers.put("a", 1L);
        numbers.put("b", 2L);

        var seen =
                db.transactionAsync(
                                tx -> {
                                    var view = numbers.in(tx);
                                    return view.get("a")
                                            .thenCompose(a -> {
                                                view.put("c", a.orElseThrow().value() + 2);
                                                view.delete("a");
                                                return view.scan(ScanOptions.DEFAULT)
                                                        .thenCombine(
                                                                view.batchGet(List.of("a", "c")),
                                                                (all, some) ->
                                                                        List.of(
                                                                                all.size(),
                                                                                some.size()));
                                            });
                                })
                        .join();

        assertThat(seen.value()).containsExactly(2, 1);
        assertThat(numbers.scan()).extracting(TypedEntry::value).containsExactly(2L, 3L);
    }

    @Test
    void timeoutOfAViewAppliesOnlyToItsCalls() {
        FlareDb hurried = db.withTimeout(Duration.ofMillis(1));

        assertThatThrownBy(() -> hurried.transactionAsync(tx -> new CompletableFuture<>()).join())
                .hasCauseInstanceOf(UnavailableException.class)
                .hasMessageContaining("1 ms");
        hurried.close();

        numbers.put("a", 1L);
        assertThat(numbers.withTimeout(Duration.ofMinutes(1)).get("a")).isPresent();
        assertThatThrownBy(() -> db.withTimeout(Duration.ZERO))
                .hasMessageContaining("between 1 ms and 1 day");
    }

    @Test
    void cacheHasEveryEarlierWriteAfterASync() {
        try (var cache = numbers.cache()) {
            for (long i = 0; i < 50; i++) {
                long value = i;
                db.transaction(tx -> {
                    numbers.in(tx).put("a", value);
                    return null;
                });
                db.cas().put(utf8("outside"), utf8("later")); // the stream has no event for it
                cache.sync();
                assertThat(cache.get("a").orElseThrow().value()).isEqualTo(value);

                numbers.delete("b", numbers.put("b", value));
                cache.syncAsync().join();
                assertThat(cache.get("b")).isEmpty();
            }
        }
    }

    @Test
    void syncWaitsForTheListenersAndEndsWithTheCache() {
        var entered = new CompletableFuture<Void>();
        var gate = new CompletableFuture<Void>();
        var cache = numbers.cache();
        cache.addListener((key, entry) -> {
            entered.complete(null);
            gate.join();
        });
        numbers.put("a", 1L);
        entered.join();
        numbers.put("b", 1L);

        var first = cache.syncAsync();
        var second = cache.syncAsync();
        numbers.get("b");
        assertThat(first).isNotDone();
        cache.close();

        assertThatThrownBy(first::join).hasCauseInstanceOf(RequestRejectedException.class);
        assertThatThrownBy(second::join).hasCauseInstanceOf(RequestRejectedException.class);
        assertThatThrownBy(cache::sync).hasMessage("this cache is closed");
        gate.complete(null);
    }

    @Test
    void storesPlainCasKeysUnderThePrefix() {
        long version = texts.put("größe", "😀");

        assertThat(db.cas().get(utf8(prefix + "größe")))
                .contains(new VersionedValue(version, utf8("😀")));
        TypedEntry<String> entry = texts.get("größe").orElseThrow();
        assertThat(entry.key()).isEqualTo("größe");
        assertThat(entry.value()).isEqualTo("😀");
        assertThat(entry.version()).isEqualTo(version);
        assertThat(texts.async().get("größe").join()).contains(entry);
        assertThat(texts.stale().get("größe")).contains(entry);
        assertThat(texts.get("other")).isEmpty();
    }

    @Test
    void writesAndDeletesOnlyTheExpectedVersion() {
        long version = ((CasResult.Swapped) numbers.put("k", 0, 7L)).version();

        CasResult.Conflict conflict = (CasResult.Conflict) numbers.async().put("k", 0, 8L).join();
        assertThat(numbers.decode("k", conflict.currentValue().orElseThrow())).isEqualTo(7);
        assertThat(numbers.delete("k", version + 1)).isEqualTo(conflict);
        assertThat(numbers.async().delete("k", version).join()).isEqualTo(new CasResult.Swapped(0));
    }

    @Test
    void concurrentUpdatesAndIncrementsShareACounter() {
        List<CompletableFuture<?>> writes = new ArrayList<>();
        for (int i = 0; i < 10; i++) {
            writes.add(numbers.async().update("k", old -> old.orElse(0L) + 1));
            writes.add(numbers.async().increment("k", -3));
        }
        writes.forEach(CompletableFuture::join);

        assertThat(numbers.update("k", old -> old.orElseThrow() * 2).value()).isEqualTo(-40);
        assertThat(numbers.increment("k", 1).value()).isEqualTo(-39);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "+1", "01", "-0", " 1", "1.0", "١", "9223372036854775808"})
    void longCodecRejectsTheValuesThatIncrementRejects(String value) {
        texts.put("k", value);

        assertThatThrownBy(() -> numbers.increment("k", 0))
                .isInstanceOf(InvalidRequestException.class);
        assertThatThrownBy(numbers.get("k").orElseThrow()::value)
                .isInstanceOf(DecodingException.class);
    }

    @Test
    void everyWriteCanSetAnExpiry() {
        numbers.put("a", 1L, HOUR);
        numbers.put("b", 0, 1L, HOUR);
        numbers.update("c", _ -> 1L, HOUR);
        numbers.increment("d", 1, HOUR);
        numbers.async().put("e", 1L, HOUR).join();
        numbers.async().put("f", 0, 1L, HOUR).join();
        numbers.async().update("g", _ -> 1L, HOUR).join();
        numbers.async().increment("h", 1, HOUR).join();
        numbers.increment("a", 1);

        assertThat(numbers.scan()).hasSize(8).allMatch(entry -> entry.ttl().isPresent());
    }

    @Test
    void readsOfSeveralKeysStayWithinThePrefix() {
        List.of("m", "m/", "m/a", "m/b", "m/😀", "m0").forEach(key -> texts.put(key, key));
        TypedKv<String> view = db.typed(prefix + "m/", Codec.STRING);

        assertThat(view.scan()).map(TypedEntry::key).containsExactly("", "a", "b", "😀");
        assertThat(view.scan("a", "b", ScanOptions.DEFAULT))
                .map(TypedEntry::value)
                .containsExactly("m/a");
        assertThat(view.async().scan("b", "", ScanOptions.DEFAULT.withReverse(true)).join())
                .map(TypedEntry::key)
                .containsExactly("😀", "b");
        assertThat(view.count()).isEqualTo(4).isEqualTo(view.async().count().join());
        assertThat(view.batchGet(List.of("b", "x", "a")).keySet()).containsExactly("b", "a");
        assertThat(view.async().batchGet(List.of("a")).join()).containsOnlyKeys("a");
        db.cas().deleteRange(view.range());
        assertThat(texts.scan()).map(TypedEntry::key).containsExactly("m", "m0");
    }

    @Test
    void keysOnlyScanDoesNotInventAnEmptyValue() {
        texts.put("k", "v");

        TypedEntry<String> entry =
                texts.scan(ScanOptions.DEFAULT.withKeysOnly(true)).iterator().next();

        assertThat(entry.key()).isEqualTo("k");
        assertThatThrownBy(entry::value).hasMessageEndingWith("has no value in a keys-only scan");
    }

    @Test
    void undecodableValueNamesItsWholeKeyAndIsNotOverwrittenByAnUpdate() {
        String key = "ü".repeat(100);
        long version = texts.put(key, "many");

        assertThatThrownBy(() -> numbers.update(key, _ -> 1L))
                .isInstanceOfSatisfying(
                        DecodingException.class,
                        e -> assertThat(e.key()).isEqualTo(utf8(prefix + key)))
                .hasMessageStartingWith(
                        "cannot decode the value of key \"%s\": \"many\" is not", prefix + key);
        assertThat(failureOf(numbers.async().update(key, _ -> 1L)))
                .isInstanceOf(DecodingException.class);
        assertThat(numbers.get(key).orElseThrow().version()).isEqualTo(version);
    }

    @Test
    void undecodableEntriesLeaveTheOthersReadable() {
        texts.put("a", "many");
        db.cas().put(numbers.key("b").concat(Bytes.of(new byte[] {-1})), utf8("2"));
        numbers.put("c", 3L);

        try (TypedCache<Long> cache = numbers.cache()) {
            List<TypedEntry<Long>> entries = cache.entries();
            assertThat(numbers.scan()).containsExactlyElementsOf(entries);
            assertThatThrownBy(entries.get(0)::value).hasMessageContaining(prefix + "a");
            assertThatThrownBy(entries.get(1)::key).isInstanceOf(DecodingException.class);
            assertThat(entries.get(2).value()).isEqualTo(3);
        }
    }

    @Test
    void rejectsKeysAndValuesThatCannotBeEncoded() {
        TypedKv<String> broken =
                db.typed(
                        prefix,
                        Codec.of(
                                _ -> {
                                    throw new IOException("first line\nsecond line");
                                },
                                _ -> ""));

        assertThatThrownBy(() -> broken.put("k", "v"))
                .hasMessage("cannot encode the value of key \"%sk\": first line", prefix)
                .hasCauseInstanceOf(IOException.class);
        assertThat(failureOf(texts.async().put("k", "\ud800")))
                .isInstanceOf(InvalidRequestException.class);
        assertThat(failureOf(texts.async().get("\ud800")))
                .isInstanceOf(InvalidRequestException.class);
        assertThat(texts.count()).isZero();
    }

    @Test
    void watchDeliversEveryKindOfChangeAndResumesFromACursor() throws InterruptedException {
        long version = numbers.put("a", 1L);
        BlockingQueue<TypedEvent<Long>> events = new LinkedBlockingQueue<>();
        TypedEvent<Long> synced;
        try (Watch ignored = numbers.watch(WatchOptions.DEFAULT.withInitialState(), events::add)) {
            assertThat(events.take())
                    .matches(e -> e.isInitial() && e.key().equals("a") && e.value() == 1);
            synced = events.take();
        }
        assertThatThrownBy(synced::key).hasMessageContaining("SYNCED has no key");
        numbers.delete("a", version);
        numbers.put("b", 2L, Expiry.after(Duration.ofMillis(1)));

        try (Watch ignored =
                numbers.watch(WatchOptions.DEFAULT.from(synced.cursor()), events::add)) {
            assertThat(events.take())
                    .matches(e -> e.type() == TypedEvent.Type.DELETE && e.version() == version);
            assertThat(events.take())
                    .matches(e -> !e.isInitial() && e.affects("b") && !e.affects("a"));
            assertThat(events.take().type()).isEqualTo(TypedEvent.Type.EXPIRE);
        }
    }

    @Test
    void uncaughtDecodingFailureEndsAWatchWithTheKey() throws Exception {
        CompletableFuture<Throwable> ended = new CompletableFuture<>();
        WatchObserver<TypedEvent<Long>> listener =
                new WatchObserver<>() {
                    @Override
                    public void onEvent(TypedEvent<Long> event) {
                        event.value();
                    }

                    @Override
                    public void onError(Throwable error) {
                        ended.complete(error);
                    }
                };

        try (Watch ignored = numbers.watch("k", WatchOptions.DEFAULT, listener)) {
            texts.put("k2", "not watched");
            texts.put("k", "many");

            assertThat(ended.get())
                    .isInstanceOf(DecodingException.class)
                    .hasMessageContaining(prefix + "k\"");
        }
    }

    @Test
    void cacheReportsRegistrationsToItsCurrentListeners() throws InterruptedException {
        BlockingQueue<String> changes = new LinkedBlockingQueue<>();
        TypedCache.Listener<Long> removed = (_, _) -> changes.add("removed listener");
        try (TypedCache<Long> cache = numbers.cache()) {
            cache.addListener(removed);
            cache.addListener((key, entry) ->
                    changes.add(key + "=" + entry.map(TypedEntry::value).orElse(0L)));
            cache.removeListener(removed);

            try (Registration ignored = numbers.register("port", 80L)) {
                assertThat(changes.take()).isEqualTo("port=80");
                assertThat(cache.get("port").orElseThrow().value()).isEqualTo(80);
                assertThatThrownBy(() -> numbers.cache(1))
                        .isInstanceOf(RequestRejectedException.class);
            }
            assertThat(changes.take()).isEqualTo("port=0");
        }
    }

    @Test
    void batchCombinesViewsUnderALockWithAStringName() throws InterruptedException {
        try (HeldLock held = db.recipes().lock(prefix + "lock").acquire()) {
            List<CasOperation> batch =
                    List.of(
                            held.guard(),
                            numbers.swapOperation("n", 0, 1L),
                            texts.putOperation("t", "x"));

            assertThat(db.cas().batch(batch)).isInstanceOf(CasBatchResult.Swapped.class);
            assertThat(db.cas().batch(batch)).isInstanceOf(CasBatchResult.Conflict.class);
            assertThat(held.guard().key()).isEqualTo(texts.key("lock"));
        }
        assertThat(texts.scan()).map(TypedEntry::value).containsExactly("1", "x");
    }

    @Test
    void electionTakesStrings() throws InterruptedException {
        try (Leadership leadership = db.recipes().election(prefix + "e").campaign("a")) {
            assertThat(
                            db.recipes()
                                    .async()
                                    .election(prefix + "e")
                                    .tryCampaign("b", Duration.ZERO)
                                    .join())
                    .isEmpty();
            assertThat(leadership.proclaim("c")).isTrue();
            assertThat(texts.get("e").orElseThrow().value()).isEqualTo("c");
        }
    }

    @Test
    void malformedNameDoesNotAliasAnotherLock() {
        assertThatThrownBy(() -> db.recipes().lock("l\ud83d"))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessageContaining("is not valid Unicode");
        assertThatThrownBy(() -> db.recipes().async().election("l\ud83d"))
                .isInstanceOf(InvalidRequestException.class);
    }

    @Test
    void incrementDoesNotCreateACounterInAViewOfAnotherType() {
        assertThatThrownBy(() -> texts.increment("k", 1)).hasMessageContaining("Codec.LONG");
        assertThat(failureOf(texts.async().increment("k", 1)))
                .isInstanceOf(InvalidRequestException.class);
        assertThat(texts.count()).isZero();
    }

    @Test
    @SuppressWarnings("NullAway")
    void updateToNullNamesTheKey() {
        assertThatThrownBy(() -> texts.update("k", old -> old.orElse(null)))
                .hasMessageContaining(prefix + "k\" is null");
    }

    /** Returns the failure as a dependent stage sees it, without unwrapping. */
    private static Throwable failureOf(CompletableFuture<?> future) {
        return future.handle((_, error) -> error).join();
    }
}

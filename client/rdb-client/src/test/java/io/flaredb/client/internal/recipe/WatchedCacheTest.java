package io.flaredb.client.internal.recipe;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.cursor.LazyCursor;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.recipe.CacheListener;
import io.flaredb.client.watch.WatchCursor;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.net.flow.Timer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.Executor;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Feeds watch events to a cache that holds the keys a, b, c and x at version 1. */
class WatchedCacheTest {
    private static final WatchCursor CURSOR =
            new LazyCursor(() -> {
                throw new AssertionError("the cache does not use cursors");
            });
    private static final KeyRange BEFORE_M = new KeyRange(Bytes.EMPTY, utf8("m"));

    @AutoClose private final Timer timer = new Timer("test-timer");

    /** Runs the listeners. */
    private Executor listenerThreads = Runnable::run;

    private final WatchedCache cache = newCache(700); // five entries
    private final List<String> changes = new ArrayList<>();

    @BeforeEach
    void load() {
        List.of("a", "b", "c", "x").forEach(key -> put(key, 1));
        cache.onEvent(new WatchEvent.Synced(CURSOR));
        cache.addListener(this::record);
    }

    @Test
    void servesTheOldEntriesDuringAResyncAndThenReportsOnlyTheDifference() {
        cache.onEvent(new WatchEvent.Resync(BEFORE_M, CURSOR));
        put("a", 1);
        put("b", 5);
        put("d", 6);
        put("x", 2); // outside the resync

        assertThat(cache.isCurrent()).isFalse();
        assertThat(cache.entries()).containsOnlyKeys(utf8("a"), utf8("b"), utf8("c"), utf8("x"));
        assertThat(changes).containsExactly("x@2");

        cache.onEvent(new WatchEvent.Synced(CURSOR));

        assertThat(cache.isCurrent()).isTrue();
        assertThat(cache.entries()).containsOnlyKeys(utf8("a"), utf8("b"), utf8("d"), utf8("x"));
        assertThat(changes).containsExactly("x@2", "b@5", "d@6", "c-");
    }

    @Test
    void secondResyncDiscardsTheEntriesOfTheFirst() {
        cache.onEvent(new WatchEvent.Resync(BEFORE_M, CURSOR));
        put("d", 6);
        cache.onEvent(new WatchEvent.Resync(BEFORE_M, CURSOR));
        put("a", 1);
        put("b", 1);
        cache.onEvent(new WatchEvent.Delete(utf8("b"), 1, CURSOR));
        cache.onEvent(new WatchEvent.Synced(CURSOR));

        assertThat(cache.entries()).containsOnlyKeys(utf8("a"), utf8("x"));
    }

    @Test
    void failsInsteadOfServingStaleEntriesWhenItOutgrowsItsLimit() {
        cache.onEvent(new WatchEvent.Expire(utf8("a"), 1, CURSOR));
        put("d", 1);
        put("e", 1);
        assertThat(cache.entries()).hasSize(5);

        put("f", 1);

        assertThatThrownBy(() -> cache.get(utf8("b"))).isInstanceOf(RequestRejectedException.class);
        assertThat(cache.isCurrent()).isFalse();
    }

    @Test
    void coalescesTheChangesOfAListenerThatIsFarBehind() {
        Queue<Runnable> stalled = new ArrayDeque<>();
        listenerThreads = stalled::add;
        WatchedCache large = newCache(Long.MAX_VALUE);
        large.onEvent(new WatchEvent.Put(utf8("old"), 1, Bytes.EMPTY, true, CURSOR));
        large.onEvent(new WatchEvent.Synced(CURSOR));
        large.addListener(this::record);
        Bytes value = Bytes.wrap(new byte[(int) (CacheNotifier.MAX_BACKLOG_BYTES / 3)]);

        for (int version = 1; version <= 1_000; version++) {
            large.onEvent(new WatchEvent.Put(utf8("hot"), version, value, false, CURSOR));
        }
        large.onEvent(new WatchEvent.Delete(utf8("old"), 1, CURSOR));
        for (int i = 1; i <= 1_000; i++) {
            large.onEvent(new WatchEvent.Put(utf8("brief" + i), 1, Bytes.EMPTY, false, CURSOR));
            large.onEvent(new WatchEvent.Delete(utf8("brief" + i), 1, CURSOR));
        }

        assertThat(large.entries()).containsOnlyKeys(utf8("hot"));
        while (!stalled.isEmpty()) {
            stalled.remove().run();
        }
        assertThat(changes).containsExactly("hot@1", "hot@2", "hot@1000", "old-", "brief1000-");
    }

    @Test
    void reportsItsFailureInsteadOfTheQueuedChanges() {
        Queue<Runnable> stalled = new ArrayDeque<>();
        listenerThreads = stalled::add;
        List<Throwable> failures = new ArrayList<>();
        cache.addListener(
                new CacheListener() {
                    @Override
                    public void onChange(Bytes key, Optional<VersionedValue> entry) {}

                    @Override
                    public void onError(Throwable error) {
                        failures.add(error);
                    }
                });

        put("d", 1);
        put("e", 1);

        assertThat(cache.isCurrent()).isFalse();
        stalled.remove().run();
        assertThat(failures).singleElement().isInstanceOf(RequestRejectedException.class);
        assertThat(changes).isEmpty();
    }

    private WatchedCache newCache(long maxBytes) {
        FlareDbOptions options = FlareDbOptions.defaults();
        return new WatchedCache(
                Bytes.EMPTY,
                maxBytes,
                OperationRunner.direct(options, new OperationRunner.Lifecycle(options)),
                timer,
                task -> listenerThreads.execute(task));
    }

    private void record(Bytes key, Optional<VersionedValue> entry) {
        changes.add(key.utf8() + entry.map(it -> "@" + it.version()).orElse("-"));
    }

    private void put(String key, long version) {
        cache.onEvent(new WatchEvent.Put(utf8(key), version, utf8("v"), false, CURSOR));
    }
}

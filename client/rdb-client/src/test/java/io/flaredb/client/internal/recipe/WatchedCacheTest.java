package io.flaredb.client.internal.recipe;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.cursor.LazyCursor;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.watch.WatchCursor;
import io.flaredb.client.watch.WatchEvent;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Feeds watch events to a cache that holds the keys a, b, c and x at version 1. */
class WatchedCacheTest {
    private static final WatchCursor CURSOR =
            new LazyCursor(() -> {
                throw new AssertionError("the cache does not use cursors");
            });
    private static final KeyRange BEFORE_M = new KeyRange(Bytes.EMPTY, utf8("m"));

    private final WatchedCache cache =
            new WatchedCache(
                    Bytes.EMPTY,
                    700,
                    OperationRunner.direct(
                            FlareDbOptions.defaults(),
                            new OperationRunner.Lifecycle(
                                    FlareDbOptions.defaults()))); // five entries
    private final List<String> changes = new ArrayList<>();

    @BeforeEach
    void load() {
        List.of("a", "b", "c", "x").forEach(key -> put(key, 1));
        cache.onEvent(new WatchEvent.Synced(CURSOR));
        cache.addListener((key, entry) ->
                changes.add(key.utf8() + entry.map(it -> "@" + it.version()).orElse("-")));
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

    private void put(String key, long version) {
        cache.onEvent(new WatchEvent.Put(utf8(key), version, utf8("v"), false, CURSOR));
    }
}

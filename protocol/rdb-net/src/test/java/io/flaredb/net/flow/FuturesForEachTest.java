package io.flaredb.net.flow;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.AbstractCollection;
import java.util.Iterator;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.Test;

class FuturesForEachTest {
    @Test
    void toleratesItemsThatDisappearWhileItStartsTheTasks() {
        Map<Integer, Integer> items = new ConcurrentHashMap<>(Map.of(1, 1, 2, 2, 3, 3));

        // Like the values of a cache, this view reports its size before the iteration.
        var all =
                Futures.forEach(
                        new AbstractCollection<Integer>() {
                            @Override
                            public Iterator<Integer> iterator() {
                                return items.values().iterator();
                            }

                            @Override
                            public int size() {
                                return items.size();
                            }
                        },
                        item -> {
                            items.clear();
                            return CompletableFuture.completedFuture(item);
                        });

        assertThat(all).isCompleted();
    }
}

package io.flaredb.server.watch;

import com.google.common.collect.Lists;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.mutation.KeyRangeSet;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The events in a part of a history that any of several watchers may need. Not thread-safe.
 *
 * @param <P> a position in the history
 * @param <E> an event
 */
public final class SharedPage<P extends Comparable<P>, E> {
    /** A watcher that needs fewer than one in this many events should not visit all of them. */
    public static final int SPARSE_RATIO = 16;

    /**
     * An event and the position before it.
     *
     * @param key null if the event may affect any key
     */
    public record Item<P, E>(P position, @Nullable Bytes key, E event) {}

    private final List<Item<P, E>> items;
    private final List<Item<P, E>> byKey;
    private final P end;
    private final long sizeBytes;

    /**
     * Creates a page.
     *
     * @param items in the order of their positions
     * @param end the position at which the next page starts
     */
    public SharedPage(List<Item<P, E>> items, P end, long sizeBytes) {
        this.items = items;
        this.end = end;
        this.sizeBytes = sizeBytes;
        this.byKey = items.stream().sorted(Comparator.comparing(SharedPage::sortKeyOf)).toList();
    }

    /** No real key is empty. */
    private static Bytes sortKeyOf(Item<?, ?> item) {
        return Objects.requireNonNullElse(item.key(), Bytes.EMPTY);
    }

    public P end() {
        return end;
    }

    long sizeBytes() {
        return sizeBytes;
    }

    /**
     * Returns a range's items between two positions, in order. The list may also have other keys.
     */
    public List<Item<P, E>> candidates(KeyRange range, P from, P until) {
        int keyless = countKeysBelow(Bytes.EMPTY.next());
        int first = Math.max(keyless, countKeysBelow(range.startInclusive()));
        int last = Math.max(first, countKeysBelow(KeyRangeSet.endOf(range)));
        List<Item<P, E>> found = items;
        if ((last - first) * SPARSE_RATIO < items.size()) {
            found = new ArrayList<>(byKey.subList(first, last));
            found.addAll(byKey.subList(0, keyless));
            found.sort(Comparator.comparing(Item::position));
        }
        return found.subList(
                countLeading(found, item -> item.position().compareTo(from) < 0),
                countLeading(found, item -> item.position().compareTo(until) < 0));
    }

    private int countKeysBelow(Bytes key) {
        return countLeading(byKey, item -> sortKeyOf(item).compareTo(key) < 0);
    }

    private static <T> int countLeading(List<T> sorted, Predicate<T> isLeading) {
        return -1
                - Collections.binarySearch(
                        Lists.transform(sorted, each -> isLeading.test(each) ? -1 : 1), 0);
    }
}

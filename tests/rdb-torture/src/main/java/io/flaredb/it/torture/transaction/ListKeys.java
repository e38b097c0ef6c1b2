package io.flaredb.it.torture.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.it.torture.workload.KeyPool;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;

/**
 * The keys of the list-append workload. They form groups of adjacent keys, with one active group at
 * the end of each region. A group continues into the next region, so that its scans cross the
 * boundary. Groups are replaced often, which keeps lists short and gives scans new keys to miss.
 * Thread-safe.
 */
final class ListKeys {
    private static final int USES_PER_GROUP = 40;
    private static final int MAX_GENERATION = 999_999;

    /** Keys in ascending order. Their range also contains the later groups of the same region. */
    record Group(List<Bytes> keys) {
        KeyRange range() {
            return new KeyRange(keys.getFirst(), keys.getLast().next());
        }

        Bytes any(RandomGenerator random) {
            return keys.get(random.nextInt(keys.size()));
        }
    }

    private final AtomicLongArray uses;
    private final Set<Bytes> used = ConcurrentHashMap.newKeySet();

    ListKeys(int regions) {
        uses = new AtomicLongArray(regions);
    }

    Group randomGroup(RandomGenerator random) {
        int region = random.nextInt(uses.length());
        long generation = uses.getAndIncrement(region) / USES_PER_GROUP;
        String below = KeyPool.keyOf(region, "z%06d-".formatted(generation));
        String above = KeyPool.keyOf(region + 1, "0%06d-".formatted(MAX_GENERATION - generation));
        List<Bytes> keys =
                Stream.of(below + 0, below + 1, above + 0, above + 1).map(Bytes::utf8).toList();
        used.addAll(keys);
        return new Group(keys);
    }

    List<Bytes> all() {
        return used.stream().sorted().toList();
    }
}

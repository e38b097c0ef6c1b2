package io.flaredb.it.torture.workload;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.ArrayList;
import java.util.List;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;

/**
 * The keys that the workload uses in one key space. Thread-safe.
 *
 * <p>Each region has one small group of active keys, so that clients contend. When the history of a
 * key reaches its size limit, a new group replaces the whole group. The keys of a group are
 * adjacent, so a range delete over them affects no other key.
 */
public final class KeyPool {
    private static final int KEYS_PER_GROUP = 3;

    private final String prefix;
    private final int regions;

    @GuardedBy("this")
    private final List<List<WorkloadKey>> activeByRegion = new ArrayList<>();

    @GuardedBy("this")
    private final List<WorkloadKey> all = new ArrayList<>();

    /**
     * Creates the first group of each region.
     *
     * @param prefix follows the region's prefix in every key
     */
    KeyPool(String prefix, int regions) {
        this.prefix = prefix;
        this.regions = regions;
        for (int region = 0; region < regions; region++) {
            activeByRegion.add(newGroup(region));
        }
    }

    /** Returns the split keys that give each of the regions its own prefix. */
    public static List<String> splits(int regions) {
        return IntStream.range(1, regions).mapToObj(i -> "r" + i).toList();
    }

    /** Returns a key with the given name in a region. */
    public static String keyOf(int region, String name) {
        return "r" + region + "/" + name;
    }

    /** Returns the first letter of the name in a result of {@link #keyOf}. */
    static String initialOf(Bytes key) {
        return Character.toString(key.unsafeArray()[keyOf(0, "").length()]);
    }

    /** Returns the range that contains exactly the given adjacent keys. */
    static KeyRange rangeOf(List<WorkloadKey> adjacent) {
        return new KeyRange(adjacent.getFirst().bytes(), adjacent.getLast().bytes().next());
    }

    private synchronized List<WorkloadKey> newGroup(int region) {
        String name = keyOf(region, prefix + all.size() / KEYS_PER_GROUP + "-");
        List<WorkloadKey> group =
                IntStream.range(0, KEYS_PER_GROUP)
                        .mapToObj(i -> new WorkloadKey(name + i, region))
                        .toList();
        all.addAll(group);
        return group;
    }

    /** Returns a random active key. */
    WorkloadKey any(RandomGenerator random) {
        return randomGroup(random).get(random.nextInt(KEYS_PER_GROUP));
    }

    /** Returns one or more adjacent active keys of a random region, in key order. */
    List<WorkloadKey> randomAdjacent(RandomGenerator random) {
        int from = random.nextInt(KEYS_PER_GROUP);
        return randomGroup(random).subList(from, random.nextInt(from, KEYS_PER_GROUP) + 1);
    }

    /** Returns all active keys of a random region, in key order. */
    synchronized List<WorkloadKey> randomGroup(RandomGenerator random) {
        int region = random.nextInt(regions);
        if (activeByRegion.get(region).stream().anyMatch(WorkloadKey::isHistoryFull)) {
            activeByRegion.set(region, newGroup(region));
        }
        return activeByRegion.get(region);
    }

    /** Returns every key that was ever active. */
    synchronized List<WorkloadKey> all() {
        return List.copyOf(all);
    }
}

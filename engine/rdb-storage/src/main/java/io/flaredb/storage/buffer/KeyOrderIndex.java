package io.flaredb.storage.buffer;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * Orders the distinct keys of a {@link WriteBufferIndex} for scans.
 *
 * <p>The writer only records each new key, so writes pay for no ordering, as they would in a skip
 * list. A scan sorts the keys that are new since the previous scan into a run. Runs of similar size
 * are merged, which keeps their number logarithmic (Bentley and Saxe, 1980).
 *
 * <p>One thread at a time adds. Any thread may read, and readers never block the writer.
 */
final class KeyOrderIndex {
    private final EntryArena arena;
    private volatile int[] added = new int[16];

    // Guarded by this.
    private List<int[]> runs = List.of();
    private int sortedKeys;

    KeyOrderIndex(EntryArena arena) {
        this.arena = arena;
    }

    /** Records an entry of a new key. Keys are numbered consecutively from 0. */
    void add(int number, int address) {
        int[] addresses = added;
        if (number == addresses.length) {
            addresses = Arrays.copyOf(addresses, 2 * number);
            added = addresses;
        }
        addresses[number] = address;
    }

    /**
     * Returns immutable runs of addresses, each in key order.
     *
     * @param keys a number of keys that the writer has published; the runs contain at least those
     */
    synchronized List<int[]> runs(int keys) {
        if (keys > sortedKeys) {
            int[] run = Arrays.copyOfRange(added, sortedKeys, keys);
            KeySorter.sort(arena, run);
            List<int[]> next = new ArrayList<>(runs);
            while (!next.isEmpty() && next.getLast().length < 2 * run.length) {
                run = merge(next.removeLast(), run);
            }
            next.add(run);
            runs = next;
            sortedKeys = keys;
        }
        return runs;
    }

    private int[] merge(int[] left, int[] right) {
        int[] merged = new int[left.length + right.length];
        int l = 0;
        int r = 0;
        for (int i = 0; i < merged.length; i++) {
            boolean takeLeft =
                    r == right.length || (l < left.length && arena.compare(left[l], right[r]) < 0);
            merged[i] = takeLeft ? left[l++] : right[r++];
        }
        return merged;
    }
}

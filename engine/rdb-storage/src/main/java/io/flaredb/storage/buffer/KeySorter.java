package io.flaredb.storage.buffer;

import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;
import java.util.Arrays;

/**
 * Sorts the entries of an {@link EntryArena} by column family and then by key.
 *
 * <p>A comparison sort would read two scattered keys at every step. This class instead sorts an
 * array of longs. Each holds the first bytes after the common prefix, followed by the entry's
 * index. Entries that tie are sorted recursively, so each key byte is read only about twice.
 */
final class KeySorter {
    private static final VarHandle WORD =
            MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.BIG_ENDIAN);

    /** Up to this many entries, a comparison sort is equally fast. */
    private static final int COMPARISON_SORT_THRESHOLD = 16;

    private final EntryArena arena;
    private final int[] addresses;

    private KeySorter(EntryArena arena, int[] addresses) {
        this.arena = arena;
        this.addresses = addresses;
    }

    static void sort(EntryArena arena, int[] addresses) {
        new KeySorter(arena, addresses).sort(0, addresses.length);
    }

    private void sort(int from, int to) {
        int count = to - from;
        if (count <= COMPARISON_SORT_THRESHOLD) {
            sortByComparing(from, to);
            return;
        }
        long indexMask = Long.highestOneBit(count) * 2 - 1;
        int shared = commonPrefixLength(from, to);
        long[] order = new long[count];
        for (int i = 0; i < count; i++) {
            // Flip the sign bit, because Arrays.sort compares signed values.
            long word = wordAt(addresses[from + i], shared) ^ Long.MIN_VALUE;
            order[i] = (word & ~indexMask) | i;
        }
        Arrays.sort(order);
        int[] unsorted = Arrays.copyOfRange(addresses, from, to);
        int runStart = 0; // the start of the current run of equal words
        for (int i = 0; i < count; i++) {
            addresses[from + i] = unsorted[(int) (order[i] & indexMask)];
            if (((order[i] ^ order[runStart]) & ~indexMask) != 0) {
                sortTies(from + runStart, from + i, count);
                runStart = i;
            }
        }
        sortTies(from + runStart, to, count);
    }

    private void sortTies(int from, int to, int parentCount) {
        if (to - from == parentCount) { // no progress: the shortest key ends at the common prefix
            sortByComparing(from, to);
        } else if (to - from > 1) {
            sort(from, to);
        }
    }

    private void sortByComparing(int from, int to) {
        Integer[] boxed = new Integer[to - from];
        Arrays.setAll(boxed, i -> addresses[from + i]);
        Arrays.sort(boxed, arena::compare);
        for (int i = 0; i < boxed.length; i++) {
            addresses[from + i] = boxed[i];
        }
    }

    private int commonPrefixLength(int from, int to) {
        byte[] first = arena.chunk(addresses[from]);
        int firstAt = EntryArena.sortKeyAt(addresses[from]);
        int shared = arena.sortKeySize(addresses[from]);
        for (int i = from + 1; i < to && shared > 0; i++) {
            int at = EntryArena.sortKeyAt(addresses[i]);
            int maxLength = Math.min(shared, arena.sortKeySize(addresses[i]));
            int different =
                    Arrays.mismatch(
                            first,
                            firstAt,
                            firstAt + maxLength,
                            arena.chunk(addresses[i]),
                            at,
                            at + maxLength);
            shared = different < 0 ? maxLength : different;
        }
        return shared;
    }

    /** Returns eight bytes of a sort key as a number, padded with zeros. */
    private long wordAt(int address, int skipped) {
        byte[] chunk = arena.chunk(address);
        int at = EntryArena.sortKeyAt(address) + skipped;
        int left = arena.sortKeySize(address) - skipped;
        if (left >= Long.BYTES) {
            return (long) WORD.get(chunk, at);
        }
        long word = 0;
        for (int i = 0; i < Long.BYTES; i++) {
            word = word << Byte.SIZE | (i < left ? chunk[at + i] & 0xff : 0);
        }
        return word;
    }
}

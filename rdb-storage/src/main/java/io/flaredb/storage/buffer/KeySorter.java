package io.flaredb.storage.buffer;

import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;
import java.util.Arrays;

/**
 * Sorts {@link EntryArena} by their names: by column family, then by key. A comparator would read
 * two names at each step, which are all over the memory. Here each is read twice, and numbers are
 * sorted: of each name the bytes behind what all begin with, as far as they fit above the record's
 * number. Records that have the same are sorted among themselves, so no byte of a name is read much
 * more often than that.
 */
final class KeySorter {
    private static final VarHandle WORD =
            MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.BIG_ENDIAN);

    /** So many are sorted as quickly by comparing them. */
    private static final int FEW = 16;

    private final EntryArena records;
    private final int[] places;

    private KeySorter(EntryArena records, int[] places) {
        this.records = records;
        this.places = places;
    }

    static void sort(EntryArena records, int[] places) {
        new KeySorter(records, places).sort(0, places.length);
    }

    private void sort(int from, int to) {
        int count = to - from;
        if (count <= FEW) {
            sortByComparing(from, to);
            return;
        }
        long numbers = Long.highestOneBit(count) * 2 - 1; // a mask
        int shared = sharedBytes(from, to);
        long[] order = new long[count];
        for (int i = 0; i < count; i++) {
            // The sort takes the numbers for signed ones.
            long word = wordAt(places[from + i], shared) ^ Long.MIN_VALUE;
            order[i] = (word & ~numbers) | i;
        }
        Arrays.sort(order);
        int[] unsorted = Arrays.copyOfRange(places, from, to);
        int same = 0; // where those begin that have the same word as the current one
        for (int i = 0; i < count; i++) {
            places[from + i] = unsorted[(int) (order[i] & numbers)];
            if (((order[i] ^ order[same]) & ~numbers) != 0) {
                sortSame(from + same, from + i, count);
                same = i;
            }
        }
        sortSame(from + same, to, count);
    }

    private void sortSame(int from, int to, int among) {
        if (to - from == among) { // the shortest one ends where they begin to differ
            sortByComparing(from, to);
        } else if (to - from > 1) {
            sort(from, to);
        }
    }

    private void sortByComparing(int from, int to) {
        Integer[] boxed = new Integer[to - from];
        Arrays.setAll(boxed, i -> places[from + i]);
        Arrays.sort(boxed, this::compare);
        for (int i = 0; i < boxed.length; i++) {
            places[from + i] = boxed[i];
        }
    }

    private int compare(int one, int other) {
        int at = EntryArena.nameAt(one);
        int otherAt = EntryArena.nameAt(other);
        return Arrays.compareUnsigned(
                records.chunk(one),
                at,
                at + records.nameSize(one),
                records.chunk(other),
                otherAt,
                otherAt + records.nameSize(other));
    }

    private int sharedBytes(int from, int to) {
        byte[] first = records.chunk(places[from]);
        int firstAt = EntryArena.nameAt(places[from]);
        int shared = records.nameSize(places[from]);
        for (int i = from + 1; i < to && shared > 0; i++) {
            int at = EntryArena.nameAt(places[i]);
            int most = Math.min(shared, records.nameSize(places[i]));
            int different =
                    Arrays.mismatch(
                            first,
                            firstAt,
                            firstAt + most,
                            records.chunk(places[i]),
                            at,
                            at + most);
            shared = different < 0 ? most : different;
        }
        return shared;
    }

    /** Eight bytes of a name as a number, zeros for those behind its end. */
    private long wordAt(int place, int skipped) {
        byte[] chunk = records.chunk(place);
        int at = EntryArena.nameAt(place) + skipped;
        int left = records.nameSize(place) - skipped;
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

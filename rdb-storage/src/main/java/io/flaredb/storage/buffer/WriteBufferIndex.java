package io.flaredb.storage.buffer;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.cache.KeyHash;
import io.flaredb.storage.cache.RowCache;
import io.flaredb.storage.mutation.Mutation;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/**
 * The last record of each key, among {@link EntryArena}: a hash table of their places, with linear
 * probing (Knuth, The Art of Computer Programming 3, 6.4, algorithm L).
 *
 * <p>All of a batch is seen at once: a record counts from when its batch is complete, until then
 * the one before it does. Of a batch that an error has cut short nothing ever counts, and so no
 * other may follow it.
 *
 * <p>One thread at a time adds; any thread reads, and waits for nobody.
 */
final class WriteBufferIndex {
    private static final int LEAST_SLOTS = 16;

    /** What a key takes of the slots, of which a quarter to a half are in use. */
    private static final int KEY_BYTES = 3 * Long.BYTES;

    /** Each of many keys with one hash would be compared with all others. */
    private static final long SEED = ThreadLocalRandom.current().nextLong();

    private static final long EMPTY = 0;
    private static final VarHandle SLOT = MethodHandles.arrayElementVarHandle(long[].class);

    private final EntryArena records = new EntryArena();

    /** Each is empty, or has a key's hash in its upper half and its place plus 1 in the lower. */
    private volatile long[] slots;

    private volatile int complete; // records at lesser places are of complete batches

    private int keys; // of who adds

    @SuppressWarnings("UnusedVariable") // or the compiler would leave out what fetches
    private int fetched;

    /**
     * @param expectedKeys for so many there is room from the start
     */
    WriteBufferIndex(int expectedKeys) {
        slots = new long[slotsFor(expectedKeys)];
    }

    private static int slotsFor(int keys) {
        return Math.max(LEAST_SLOTS, 4 * Integer.highestOneBit(keys));
    }

    /** What became of a record here; null: nothing. */
    @Nullable Mutation find(ColumnFamily family, Bytes key) {
        int counting = complete; // first: the slots that are read then have all below it
        if (counting == 0) {
            return null;
        }
        long[] all = slots;
        byte[] array = key.unsafeArray();
        int hash = hash(family, array);
        for (int i = hash; ; i++) {
            long slot = (long) SLOT.getAcquire(all, i & all.length - 1);
            if (slot == EMPTY) {
                return null;
            }
            if (isOf(slot, hash, family, array)) {
                int place = lastBelow(counting, place(slot));
                return place == EntryArena.NONE ? null : records.change(place, key);
            }
        }
    }

    private int lastBelow(int counting, int last) {
        int place = last;
        while (place >= counting) {
            place = records.before(place);
        }
        return place;
    }

    /** Adds a batch; of a key that it has twice the last counts. Not if {@link #isCutShort}. */
    void add(List<Mutation> changes) {
        int[] hashes = new int[changes.size()];
        for (int i = 0; i < hashes.length; i++) {
            Mutation change = changes.get(i);
            hashes[i] = hash(change.family(), change.key().unsafeArray());
        }
        long[] all = slotsWithRoomFor(keys + hashes.length);
        fetch(all, hashes);
        for (int i = 0; i < hashes.length; i++) {
            put(all, hashes[i], changes.get(i));
        }
        complete = records.end();
    }

    /** Changes nothing, but these records are quicker to {@link #find} just afterwards. */
    void prefetch(ColumnFamily family, List<Bytes> keys) {
        int[] hashes = new int[keys.size()];
        for (int i = 0; i < hashes.length; i++) {
            hashes[i] = hash(family, keys.get(i).unsafeArray());
        }
        fetch(slots, hashes);
    }

    /** Lets the processor wait for the memory of many records at once, as in {@link RowCache}. */
    private void fetch(long[] all, int[] hashes) {
        int touched = 0;
        for (int hash : hashes) {
            touched += (int) all[hash & all.length - 1];
        }
        for (int hash : hashes) {
            long slot = (long) SLOT.getAcquire(all, hash & all.length - 1);
            if (slot != EMPTY && hash(slot) == hash) {
                touched += records.keySize(place(slot));
            }
        }
        fetched = touched;
    }

    private void put(long[] all, int hash, Mutation change) {
        int i = hash & all.length - 1;
        while (all[i] != EMPTY
                && !isOf(all[i], hash, change.family(), change.key().unsafeArray())) {
            i = i + 1 & all.length - 1;
        }
        if (all[i] == EMPTY) {
            keys++;
        }
        int place = records.append(change, place(all[i]));
        SLOT.setRelease(all, i, (long) hash << Integer.SIZE | place + 1);
    }

    private long[] slotsWithRoomFor(int wantedKeys) {
        long[] all = slots;
        if (wantedKeys <= all.length / 2) {
            return all;
        }
        long[] more = new long[slotsFor(wantedKeys)];
        for (long slot : all) {
            if (slot != EMPTY) {
                int i = hash(slot);
                while (more[i & more.length - 1] != EMPTY) {
                    i++;
                }
                more[i & more.length - 1] = slot;
            }
        }
        slots = more;
        return more;
    }

    private boolean isOf(long slot, int hash, ColumnFamily family, byte[] key) {
        return hash(slot) == hash && records.isOf(place(slot), family, key);
    }

    static int hash(ColumnFamily family, byte[] key) {
        return (int) KeyHash.of(SEED, family, key);
    }

    private static int hash(long slot) {
        return (int) (slot >>> Integer.SIZE);
    }

    /** Of an empty slot: {@link EntryArena#NONE}. */
    private static int place(long slot) {
        return (int) slot - 1;
    }

    /** Whether no record counts. */
    boolean isEmpty() {
        return complete == 0;
    }

    /** Whether the last batch was begun and is not complete. For who adds. */
    boolean isCutShort() {
        return complete != records.end();
    }

    /** For who adds. */
    int keys() {
        return keys;
    }

    /** About the memory that it takes, records that were written over included. For who adds. */
    long bytes() {
        return records.bytes() + (long) keys * KEY_BYTES;
    }

    /** The records that count. To be called when no more are added. */
    SortedRun inOrder() {
        int counting = complete;
        int[] places = new int[keys];
        int count = 0;
        for (long slot : slots) {
            int place = lastBelow(counting, place(slot));
            if (place != EntryArena.NONE) {
                places[count++] = place;
            }
        }
        return new SortedRun(records, Arrays.copyOf(places, count));
    }
}

package io.flaredb.storage.buffer;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.cache.KeyHash;
import io.flaredb.storage.cache.RowCache;
import io.flaredb.storage.mutation.Mutation;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/**
 * A hash table that maps each key to its latest entry in an {@link EntryArena}. It uses linear
 * probing (Knuth, The Art of Computer Programming, volume 3, section 6.4, algorithm L).
 *
 * <p>A batch becomes visible atomically: readers see the previous entry of each key until the batch
 * is complete. A batch that an error interrupts never becomes visible, and no batch may be added
 * after it.
 *
 * <p>One thread at a time writes. Any thread may read, and readers never block.
 */
final class WriteBufferIndex {
    private static final int MIN_SLOTS = 16;

    /** The average slot memory per key, at a load factor between 0.25 and 0.5. */
    private static final int KEY_BYTES = 3 * Long.BYTES;

    /** A random seed prevents hash flooding. */
    private static final long SEED = ThreadLocalRandom.current().nextLong();

    private static final long EMPTY = 0;
    private static final VarHandle SLOT = MethodHandles.arrayElementVarHandle(long[].class);

    private final EntryArena arena = new EntryArena();
    private final KeyOrderIndex order = new KeyOrderIndex(arena);

    /**
     * A slot is empty, or holds a key's hash in its upper half and the entry's address plus 1 in
     * its lower half.
     */
    private volatile long[] slots;

    private volatile int visibleEnd; // entries below this address are visible

    private volatile int visibleKeys; // written before visibleEnd
    private int keys; // writer only

    @SuppressWarnings("UnusedVariable") // keeps the JIT compiler from removing the prefetch reads
    private int fetched;

    /** Creates a table that holds {@code expectedKeys} keys without resizing. */
    WriteBufferIndex(int expectedKeys) {
        slots = new long[slotsFor(expectedKeys)];
    }

    private static int slotsFor(int keys) {
        return Math.max(MIN_SLOTS, 4 * Integer.highestOneBit(keys));
    }

    /** Returns the key's latest visible mutation, or null if there is none. */
    @Nullable Mutation find(ColumnFamily family, Bytes key) {
        return find(family, key, visibleEnd);
    }

    /** Returns the key's latest mutation as of an earlier {@link #visibleEnd()}, or null. */
    @Nullable Mutation find(ColumnFamily family, Bytes key, int limit) {
        if (limit == 0) {
            return null;
        }
        long[] table = slots;
        byte[] array = key.unsafeArray();
        int hash = hash(family, array);
        for (int i = hash; ; i++) {
            long slot = (long) SLOT.getAcquire(table, i & table.length - 1);
            if (slot == EMPTY) {
                return null;
            }
            if (matches(slot, hash, family, array)) {
                int address = lastBelow(limit, address(slot));
                return address == EntryArena.NONE ? null : arena.mutation(address, key);
            }
        }
    }

    /** Returns the address below which the entries are visible now. */
    int visibleEnd() {
        return visibleEnd;
    }

    /** Returns cursors that together yield every visible key of the range. */
    List<RunCursor> cursors(ColumnFamily family, KeyRange range, boolean reverse) {
        List<RunCursor> cursors = new ArrayList<>();
        for (int[] run : order.runs(visibleKeys)) {
            cursors.add(new RunCursor(arena, run, family, range, reverse));
        }
        return cursors;
    }

    private int lastBelow(int limit, int last) {
        int address = last;
        while (address >= limit) {
            address = arena.previous(address);
        }
        return address;
    }

    /**
     * Adds a batch. If a key occurs twice, its last mutation wins. Must not be called if {@link
     * #hasIncompleteBatch} is true.
     */
    void add(List<Mutation> changes) {
        int[] hashes = new int[changes.size()];
        for (int i = 0; i < hashes.length; i++) {
            Mutation change = changes.get(i);
            hashes[i] = hash(change.family(), change.key().unsafeArray());
        }
        long[] table = ensureCapacity(keys + hashes.length);
        fetch(table, hashes);
        for (int i = 0; i < hashes.length; i++) {
            put(table, hashes[i], changes.get(i));
        }
        visibleKeys = keys;
        visibleEnd = arena.end();
    }

    /** Loads these keys into the CPU cache, to speed up the {@link #find} calls that follow. */
    void prefetch(ColumnFamily family, List<Bytes> keys) {
        int[] hashes = new int[keys.size()];
        for (int i = 0; i < hashes.length; i++) {
            hashes[i] = hash(family, keys.get(i).unsafeArray());
        }
        fetch(slots, hashes);
    }

    /**
     * Touches the memory of many entries so that their cache misses overlap, as in {@link
     * RowCache}.
     */
    private void fetch(long[] table, int[] hashes) {
        int touched = 0;
        for (int hash : hashes) {
            touched += (int) table[hash & table.length - 1];
        }
        for (int hash : hashes) {
            long slot = (long) SLOT.getAcquire(table, hash & table.length - 1);
            if (slot != EMPTY && hash(slot) == hash) {
                touched += arena.keySize(address(slot));
            }
        }
        fetched = touched;
    }

    private void put(long[] table, int hash, Mutation change) {
        int i = hash & table.length - 1;
        while (table[i] != EMPTY
                && !matches(table[i], hash, change.family(), change.key().unsafeArray())) {
            i = i + 1 & table.length - 1;
        }
        int address = arena.append(change, address(table[i]));
        if (table[i] == EMPTY) {
            order.add(keys++, address);
        }
        SLOT.setRelease(table, i, (long) hash << Integer.SIZE | address + 1);
    }

    private long[] ensureCapacity(int requiredKeys) {
        long[] table = slots;
        if (requiredKeys <= table.length / 2) {
            return table;
        }
        long[] resized = new long[slotsFor(requiredKeys)];
        for (long slot : table) {
            if (slot != EMPTY) {
                int i = hash(slot);
                while (resized[i & resized.length - 1] != EMPTY) {
                    i++;
                }
                resized[i & resized.length - 1] = slot;
            }
        }
        slots = resized;
        return resized;
    }

    private boolean matches(long slot, int hash, ColumnFamily family, byte[] key) {
        return hash(slot) == hash && arena.hasKey(address(slot), family, key);
    }

    static int hash(ColumnFamily family, byte[] key) {
        return (int) KeyHash.of(SEED, family, key);
    }

    private static int hash(long slot) {
        return (int) (slot >>> Integer.SIZE);
    }

    /** Returns the address in a slot, or {@link EntryArena#NONE} if the slot is empty. */
    private static int address(long slot) {
        return (int) slot - 1;
    }

    /** Returns whether the table has no visible entries. */
    boolean isEmpty() {
        return visibleEnd == 0;
    }

    /** Returns whether an error interrupted the last batch. Writer only. */
    boolean hasIncompleteBatch() {
        return visibleEnd != arena.end();
    }

    /** Returns the number of distinct keys. Writer only. */
    int keys() {
        return keys;
    }

    /** Returns the approximate memory used, including overwritten entries. Writer only. */
    long bytes() {
        return arena.bytes() + (long) keys * KEY_BYTES;
    }

    /** Returns the latest visible entry of each key, sorted. No writes may follow. */
    SortedRun inOrder() {
        int limit = visibleEnd;
        int[] addresses = new int[keys];
        int count = 0;
        for (long slot : slots) {
            int address = lastBelow(limit, address(slot));
            if (address != EntryArena.NONE) {
                addresses[count++] = address;
            }
        }
        return new SortedRun(arena, Arrays.copyOf(addresses, count));
    }
}

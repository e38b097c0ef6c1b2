package io.flaredb.storage.buffer;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.mutation.Mutation;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;
import java.util.Arrays;

/**
 * Stores the entries of the write buffer contiguously in a few large arrays. As objects, each entry
 * would need six allocations, with a CPU cache miss and garbage collection work for each.
 *
 * <pre>
 *  0          4       8          10       11
 * +----------+-------+----------+--------+-----+-------+
 * | previous | value | key size | family | key | value |
 * | i32      | i32   | u16      | u8     |     |       |
 * +----------+-------+----------+--------+-----+-------+
 *
 * previous  the address of the entry that this one overwrites, or NONE
 * value     0 or more: the value's size; -1: a deletion; -2, -3...: large value 0, 1...
 * </pre>
 *
 * <p>An entry's <i>sort key</i> is its column family followed by its key. Its <i>address</i>
 * combines the chunk number and the offset in that chunk. Later entries have higher addresses.
 * Entries are immutable.
 *
 * <p>One thread at a time appends. Any thread may read an address that the writer has published.
 */
final class EntryArena {
    /** The null address. */
    static final int NONE = -1;

    /** An entry must fit in a chunk. */
    static final int MAX_KEY_BYTES = 60 * 1024;

    private static final int CHUNK_SHIFT = 16;
    private static final int CHUNK_BYTES = 1 << CHUNK_SHIFT;

    /**
     * Larger values are referenced instead of copied, because a copy costs more than a cache miss.
     */
    private static final int MAX_INLINE_VALUE_BYTES = 1_024;

    private static final int VALUE_AT = 4;
    private static final int KEY_SIZE_AT = 8;
    private static final int FAMILY_AT = 10;
    private static final int KEY_AT = 11;
    private static final int DELETED = -1;
    private static final int FIRST_LARGE = -2;

    private static final VarHandle I32 =
            MethodHandles.byteArrayViewVarHandle(int[].class, ByteOrder.nativeOrder());
    private static final VarHandle U16 =
            MethodHandles.byteArrayViewVarHandle(char[].class, ByteOrder.nativeOrder());
    private static final ColumnFamily[] FAMILIES = ColumnFamily.values();

    private final ChunkList chunks = new ChunkList();
    private final ChunkList largeValues = new ChunkList();

    // Accessed only by the writer.
    private int end;
    private long largeBytes;

    /** An append-only list of arrays that supports concurrent reads. */
    private static final class ChunkList {
        private volatile byte[][] arrays = new byte[1][];
        private int count;

        int add(byte[] array) {
            if (count == arrays.length) {
                arrays = Arrays.copyOf(arrays, 2 * count);
            }
            arrays[count] = array;
            return count++;
        }
    }

    /**
     * Appends an entry and returns its address. If this method throws, no entry was appended.
     *
     * @param change its key must be at most {@link #MAX_KEY_BYTES}
     * @throws ArithmeticException if the arena has reached 2 GiB, excluding large values
     */
    int append(Mutation change, int previous) {
        byte[] key = change.key().unsafeArray();
        byte[] stored = change.stored();
        int value = stored == null ? DELETED : stored.length;
        if (stored != null && stored.length > MAX_INLINE_VALUE_BYTES) {
            value = FIRST_LARGE - largeValues.add(stored);
            largeBytes += stored.length;
        }
        int size = KEY_AT + key.length + Math.max(0, value);
        int address = end;
        if (size > (chunks.count << CHUNK_SHIFT) - address) {
            address = Math.multiplyExact(chunks.count + 1, CHUNK_BYTES) - CHUNK_BYTES;
            chunks.add(new byte[CHUNK_BYTES]);
            end = address;
        }
        byte[] chunk = chunk(address);
        int at = offset(address);
        I32.set(chunk, at, previous);
        I32.set(chunk, at + VALUE_AT, value);
        U16.set(chunk, at + KEY_SIZE_AT, (char) key.length);
        chunk[at + FAMILY_AT] = (byte) change.family().ordinal();
        System.arraycopy(key, 0, chunk, at + KEY_AT, key.length);
        if (stored != null && value > 0) {
            System.arraycopy(stored, 0, chunk, at + KEY_AT + key.length, value);
        }
        end = address + size;
        return address;
    }

    /** Returns a bound above all addresses in use and not above the next address. Writer only. */
    int end() {
        return end;
    }

    /** Returns the memory used by all entries. Writer only. */
    long bytes() {
        return end + largeBytes;
    }

    /** Returns the array that contains the entry's sort key. */
    byte[] chunk(int address) {
        return chunks.arrays[address >>> CHUNK_SHIFT];
    }

    private static int offset(int address) {
        return address & CHUNK_BYTES - 1;
    }

    /** Returns the offset of the sort key in its {@link #chunk}. */
    static int sortKeyAt(int address) {
        return offset(address) + FAMILY_AT;
    }

    int sortKeySize(int address) {
        return 1 + keySize(address);
    }

    /** Returns the offset of the key in its {@link #chunk}. */
    static int keyAt(int address) {
        return offset(address) + KEY_AT;
    }

    int keySize(int address) {
        return (char) U16.get(chunk(address), offset(address) + KEY_SIZE_AT);
    }

    ColumnFamily family(int address) {
        return FAMILIES[chunk(address)[sortKeyAt(address)]];
    }

    int previous(int address) {
        return (int) I32.get(chunk(address), offset(address));
    }

    boolean hasKey(int address, ColumnFamily family, byte[] key) {
        int at = keyAt(address);
        return family(address) == family
                && Arrays.equals(chunk(address), at, at + keySize(address), key, 0, key.length);
    }

    /** Compares the sort keys of two entries. */
    int compare(int one, int other) {
        int at = sortKeyAt(one);
        int otherAt = sortKeyAt(other);
        return Arrays.compareUnsigned(
                chunk(one),
                at,
                at + sortKeySize(one),
                chunk(other),
                otherAt,
                otherAt + sortKeySize(other));
    }

    /** Compares the sort key of an entry with a column family and a key. */
    int compare(int address, ColumnFamily family, byte[] key) {
        int order = family(address).compareTo(family);
        int at = keyAt(address);
        return order != 0
                ? order
                : Arrays.compareUnsigned(
                        chunk(address), at, at + keySize(address), key, 0, key.length);
    }

    Bytes key(int address) {
        int at = keyAt(address);
        return Bytes.wrap(Arrays.copyOfRange(chunk(address), at, at + keySize(address)));
    }

    private int value(int address) {
        return (int) I32.get(chunk(address), offset(address) + VALUE_AT);
    }

    boolean isDeleted(int address) {
        return value(address) == DELETED;
    }

    /** Returns the size of the value. The entry must not be a deletion. */
    int valueSize(int address) {
        int value = value(address);
        return value >= 0 ? value : large(value).length;
    }

    private byte[] large(int value) {
        return largeValues.arrays[FIRST_LARGE - value];
    }

    /** Copies the value. The entry must not be a deletion. */
    void copyValue(int address, byte[] into, int at) {
        int value = value(address);
        if (value >= 0) {
            System.arraycopy(chunk(address), keyAt(address) + keySize(address), into, at, value);
        } else {
            System.arraycopy(large(value), 0, into, at, large(value).length);
        }
    }

    Mutation mutation(int address) {
        return mutation(address, key(address));
    }

    /** Returns the entry as a mutation, reusing the caller's copy of the key. */
    Mutation mutation(int address, Bytes key) {
        int value = value(address);
        if (value < 0) {
            return new Mutation(family(address), key, value == DELETED ? null : large(value));
        }
        int at = keyAt(address) + key.size();
        return new Mutation(
                family(address), key, Arrays.copyOfRange(chunk(address), at, at + value));
    }
}

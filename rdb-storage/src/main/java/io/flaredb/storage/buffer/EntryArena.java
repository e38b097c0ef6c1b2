package io.flaredb.storage.buffer;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.mutation.Mutation;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;
import java.util.Arrays;

/**
 * Records one behind the other in a few large arrays. As objects each would be six, all over the
 * heap: whoever looks at one waits for memory as often, and the collector copies them one by one.
 *
 * <pre>
 *  0        4       8          10       11
 * +--------+-------+----------+--------+-----+-------+
 * | before | value | key size | family | key | value |
 * | i32    | i32   | u16      | u8     |     |       |
 * +--------+-------+----------+--------+-----+-------+
 *
 * before  the place of the record that this one replaces, or NONE
 * value   0 and more: its size; -1: the record is deleted; -2, -3...: the first, second... large one
 * </pre>
 *
 * <p>Family and key together are the record's <i>name</i>. Its <i>place</i> is the number of its
 * array and where it begins there; later records have greater ones. No record ever changes.
 *
 * <p>One thread at a time appends. Any thread reads at a place that it has learnt from that one.
 */
final class EntryArena {
    /** The place of no record. */
    static final int NONE = -1;

    private static final int CHUNK_SHIFT = 16;
    private static final int CHUNK_BYTES = 1 << CHUNK_SHIFT;

    /** Larger values stay in their own arrays: to copy them costs more than to find them there. */
    private static final int MOST_COPIED_BYTES = 1_024;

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

    private final Shelf chunks = new Shelf();
    private final Shelf largeValues = new Shelf();

    // Of who appends.
    private int end;
    private long largeBytes;

    /** Arrays by number, in the order in which they came. */
    private static final class Shelf {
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
     * Appends a record, and returns its place. If it throws, there is none.
     *
     * @param change with a key of at most 60 KiB
     * @throws ArithmeticException if there are 2 GiB, large values not counted
     */
    int append(Mutation change, int before) {
        byte[] key = change.key().unsafeArray();
        byte[] stored = change.stored();
        int value = stored == null ? DELETED : stored.length;
        if (stored != null && stored.length > MOST_COPIED_BYTES) {
            value = FIRST_LARGE - largeValues.add(stored);
            largeBytes += stored.length;
        }
        int size = KEY_AT + key.length + Math.max(0, value);
        int place = end;
        if (size > (chunks.count << CHUNK_SHIFT) - place) {
            place = Math.multiplyExact(chunks.count + 1, CHUNK_BYTES) - CHUNK_BYTES;
            chunks.add(new byte[CHUNK_BYTES]);
            end = place;
        }
        byte[] chunk = chunk(place);
        int at = offset(place);
        I32.set(chunk, at, before);
        I32.set(chunk, at + VALUE_AT, value);
        U16.set(chunk, at + KEY_SIZE_AT, (char) key.length);
        chunk[at + FAMILY_AT] = (byte) change.family().ordinal();
        System.arraycopy(key, 0, chunk, at + KEY_AT, key.length);
        if (stored != null && value > 0) {
            System.arraycopy(stored, 0, chunk, at + KEY_AT + key.length, value);
        }
        end = place + size;
        return place;
    }

    /** Greater than all places, and no greater than the next one. For who appends. */
    int end() {
        return end;
    }

    /** The memory that all records take. For who appends. */
    long bytes() {
        return end + largeBytes;
    }

    /** The array that has the record's name. */
    byte[] chunk(int place) {
        return chunks.arrays[place >>> CHUNK_SHIFT];
    }

    private static int offset(int place) {
        return place & CHUNK_BYTES - 1;
    }

    /** Where the name begins in its {@link #chunk}. */
    static int nameAt(int place) {
        return offset(place) + FAMILY_AT;
    }

    int nameSize(int place) {
        return 1 + keySize(place);
    }

    /** Where the key begins in its {@link #chunk}. */
    static int keyAt(int place) {
        return offset(place) + KEY_AT;
    }

    int keySize(int place) {
        return (char) U16.get(chunk(place), offset(place) + KEY_SIZE_AT);
    }

    ColumnFamily family(int place) {
        return FAMILIES[chunk(place)[nameAt(place)]];
    }

    int before(int place) {
        return (int) I32.get(chunk(place), offset(place));
    }

    boolean isOf(int place, ColumnFamily family, byte[] key) {
        int at = keyAt(place);
        return family(place) == family
                && Arrays.equals(chunk(place), at, at + keySize(place), key, 0, key.length);
    }

    private int value(int place) {
        return (int) I32.get(chunk(place), offset(place) + VALUE_AT);
    }

    boolean isDeleted(int place) {
        return value(place) == DELETED;
    }

    /** Of a record that is not deleted. */
    int valueSize(int place) {
        int value = value(place);
        return value >= 0 ? value : large(value).length;
    }

    private byte[] large(int value) {
        return largeValues.arrays[FIRST_LARGE - value];
    }

    /** Of a record that is not deleted. */
    void copyValue(int place, byte[] into, int at) {
        int value = value(place);
        if (value >= 0) {
            System.arraycopy(chunk(place), keyAt(place) + keySize(place), into, at, value);
        } else {
            System.arraycopy(large(value), 0, into, at, large(value).length);
        }
    }

    Mutation change(int place) {
        int at = keyAt(place);
        return change(place, Bytes.wrap(Arrays.copyOfRange(chunk(place), at, at + keySize(place))));
    }

    /** The same for who has the record's key. */
    Mutation change(int place, Bytes key) {
        int value = value(place);
        if (value < 0) {
            return new Mutation(family(place), key, value == DELETED ? null : large(value));
        }
        int at = keyAt(place) + key.size();
        return new Mutation(family(place), key, Arrays.copyOfRange(chunk(place), at, at + value));
    }
}

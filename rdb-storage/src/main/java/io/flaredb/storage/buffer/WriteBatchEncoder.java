package io.flaredb.storage.buffer;

import io.flaredb.storage.ColumnFamily;
import java.util.Map;

/**
 * Many records as the bytes of one RocksDB batch. Its own methods make the same, but enter native
 * code for each record, which costs three times as much as all the rest.
 *
 * <pre>
 * [number in the log u64, RocksDB's business][n u32] n x
 *       [1]        [key][value]     a put in column family 0
 *       [5][family][key][value]     and in others
 *       [0]        [key]            a deletion in column family 0
 *       [4][family][key]            and in others
 * </pre>
 *
 * <p>Keys and values have their length before them; lengths and families are varints, the other
 * numbers little-endian. (RocksDB, db/write_batch.cc. Its logs have the same, so it has to stay.)
 */
final class WriteBatchEncoder {
    private static final byte DELETION = 0;
    private static final byte PUT = 1;
    private static final byte IN_FAMILY = 4; // more than in column family 0

    private static final int COUNT_AT = Long.BYTES;
    private static final int HEADER_BYTES = COUNT_AT + Integer.BYTES;
    private static final int VARINT_BITS = 7;
    private static final int VARINT_MORE = 1 << VARINT_BITS;

    private final byte[] bytes;
    private int end = HEADER_BYTES;

    private WriteBatchEncoder(int size) {
        bytes = new byte[size];
    }

    /**
     * @param places of the records that it is to have, in their order
     * @param ascending the same places, in the order in which they are quickest to read
     * @param ids RocksDB's numbers of the column families
     * @throws ArithmeticException if it is more than fits an array
     */
    static byte[] of(
            EntryArena records, int[] places, int[] ascending, Map<ColumnFamily, Integer> ids) {
        WriteBatchEncoder batch = new WriteBatchEncoder(size(records, ascending, ids));
        for (int i = 0; i < Integer.BYTES; i++) {
            batch.bytes[COUNT_AT + i] = (byte) (places.length >>> (i * Byte.SIZE));
        }
        for (int place : places) {
            batch.add(records, place, id(records.family(place), ids));
        }
        return batch.bytes;
    }

    private static int size(EntryArena records, int[] places, Map<ColumnFamily, Integer> ids) {
        long size = HEADER_BYTES;
        for (int place : places) {
            int id = id(records.family(place), ids);
            size += 1 + (id == 0 ? 0 : varintSize(id)) + sizeWithLength(records.keySize(place));
            size += records.isDeleted(place) ? 0 : sizeWithLength(records.valueSize(place));
        }
        return Math.toIntExact(size);
    }

    private static int id(ColumnFamily family, Map<ColumnFamily, Integer> ids) {
        Integer id = ids.get(family);
        if (id == null) {
            throw new IllegalArgumentException("no column family " + family.familyName());
        }
        return id;
    }

    private static int sizeWithLength(int length) {
        return varintSize(length) + length;
    }

    private static int varintSize(int value) {
        int bits = Integer.SIZE - Integer.numberOfLeadingZeros(value | 1);
        return (bits + VARINT_BITS - 1) / VARINT_BITS;
    }

    private void add(EntryArena records, int place, int id) {
        byte kind = records.isDeleted(place) ? DELETION : PUT;
        if (id == 0) {
            bytes[end++] = kind;
        } else {
            bytes[end++] = (byte) (kind + IN_FAMILY);
            addVarint(id);
        }
        int keySize = records.keySize(place);
        addVarint(keySize);
        System.arraycopy(records.chunk(place), EntryArena.keyAt(place), bytes, end, keySize);
        end += keySize;
        if (kind == PUT) {
            int valueSize = records.valueSize(place);
            addVarint(valueSize);
            records.copyValue(place, bytes, end);
            end += valueSize;
        }
    }

    private void addVarint(int value) {
        int rest = value;
        while (rest >= VARINT_MORE) {
            bytes[end++] = (byte) (rest | VARINT_MORE);
            rest >>>= VARINT_BITS;
        }
        bytes[end++] = (byte) rest;
    }
}

package io.flaredb.pd.replication;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.storage.RawEntry;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/**
 * An entry of the placement driver's Raft log. Integers are big-endian.
 *
 * <pre>
 * [tag u8 = 1][term u64], then for each record: [key size u32][key][value size u32][value]
 * </pre>
 *
 * @param term the term whose leader decided on the records. An entry that was appended in another
 *     term has no effect, because the decision may have missed other leaders' changes
 * @param records the records to write, in order; an empty value deletes the key
 */
public record MetadataEntry(long term, List<RawEntry> records) {
    private static final byte TAG = 1;

    /** Well below the size limit of a Raft message. */
    private static final int MAX_BYTES = 16 * 1024 * 1024;

    /**
     * Validates the records.
     *
     * @throws IllegalArgumentException if a record or the entry is too large
     */
    public MetadataEntry {
        records = List.copyOf(records);
        for (RawEntry record : records) {
            String problem = SizeLimits.keyProblem(record.key().size());
            problem = problem != null ? problem : SizeLimits.valueProblem(record.value().size());
            if (problem != null) {
                throw new IllegalArgumentException(problem);
            }
        }
        if (sizeOf(records) > MAX_BYTES) {
            throw new IllegalArgumentException(
                    "the metadata change is %d bytes; the maximum is %d"
                            .formatted(sizeOf(records), MAX_BYTES));
        }
    }

    public byte[] encode() {
        ByteBuffer out = ByteBuffer.allocate((int) sizeOf(records)).put(TAG).putLong(term);
        for (RawEntry record : records) {
            out.putInt(record.key().size()).put(record.key().unsafeArray());
            out.putInt(record.value().size()).put(record.value().unsafeArray());
        }
        return out.array();
    }

    /**
     * Decodes an entry.
     *
     * @throws IllegalArgumentException if the bytes are not a valid entry
     */
    public static MetadataEntry decode(byte[] bytes) {
        ByteBuffer in = ByteBuffer.wrap(bytes);
        try {
            if (in.get() != TAG) {
                throw new IllegalArgumentException("the metadata entry has an unknown tag");
            }
            long term = in.getLong();
            List<RawEntry> records = new ArrayList<>();
            while (in.hasRemaining()) {
                records.add(new RawEntry(readBytes(in), readBytes(in)));
            }
            return new MetadataEntry(term, records);
        } catch (BufferUnderflowException e) {
            throw new IllegalArgumentException("the metadata entry is truncated", e);
        }
    }

    private static Bytes readBytes(ByteBuffer in) {
        int size = in.getInt();
        if (size < 0 || size > in.remaining()) {
            throw new BufferUnderflowException();
        }
        byte[] bytes = new byte[size];
        in.get(bytes);
        return Bytes.wrap(bytes);
    }

    private static long sizeOf(List<RawEntry> records) {
        long size = 1 + Long.BYTES;
        for (RawEntry record : records) {
            size += 2L * Integer.BYTES + record.key().size() + record.value().size();
        }
        return size;
    }
}

package io.flaredb.kv.command;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Writes the fields of a log entry, big-endian. A writer without a buffer only adds up their sizes,
 * so one description of a format yields both its bytes and its size. Not thread-safe.
 */
final class EntryWriter {
    private static final int MAX_ENCODED_KEY_BYTES = 0xFFFF;

    private final @Nullable ByteBuffer buffer;
    private int size;

    private EntryWriter(@Nullable ByteBuffer buffer) {
        this.buffer = buffer;
    }

    static <T> int sizeOf(T entry, BiConsumer<EntryWriter, T> fields) {
        EntryWriter counter = new EntryWriter(null);
        fields.accept(counter, entry);
        return counter.size;
    }

    static <T> byte[] encode(T entry, BiConsumer<EntryWriter, T> fields) {
        ByteBuffer buffer = ByteBuffer.allocate(sizeOf(entry, fields));
        fields.accept(new EntryWriter(buffer), entry);
        return buffer.array();
    }

    EntryWriter u8(int value) {
        if (buffer != null) {
            buffer.put((byte) value);
        }
        size++;
        return this;
    }

    EntryWriter flag(boolean value) {
        return u8(value ? 1 : 0);
    }

    EntryWriter u32(int value) {
        if (buffer != null) {
            buffer.putInt(value);
        }
        size += Integer.BYTES;
        return this;
    }

    EntryWriter u64(long value) {
        if (buffer != null) {
            buffer.putLong(value);
        }
        size += Long.BYTES;
        return this;
    }

    /** Writes bytes without their size. */
    EntryWriter raw(Bytes bytes) {
        if (buffer != null) {
            buffer.put(bytes.unsafeArray());
        }
        size += bytes.size();
        return this;
    }

    /**
     * Writes {@code [u16 size][key]}. A truncated size would make the followers apply a different
     * key than the leader.
     */
    EntryWriter key(Bytes key) {
        if (buffer != null && key.size() > MAX_ENCODED_KEY_BYTES) {
            throw new IllegalArgumentException(
                    "key is " + key.size() + " bytes; the maximum is " + SizeLimits.MAX_KEY_BYTES);
        }
        return u8(key.size() >>> Byte.SIZE).u8(key.size()).raw(key);
    }

    /** Writes {@code [u32 size][value]}. */
    EntryWriter value(Bytes value) {
        return u32(value.size()).raw(value);
    }

    EntryWriter range(KeyRange range) {
        return key(range.startInclusive()).key(range.endExclusive());
    }

    /** Writes {@code [u32 count]} and the elements. */
    <T> EntryWriter list(List<T> elements, BiConsumer<EntryWriter, T> element) {
        return u32(elements.size()).each(elements, element);
    }

    /** Writes the elements without their count. */
    <T> EntryWriter each(List<T> elements, BiConsumer<EntryWriter, T> element) {
        for (T next : elements) {
            element.accept(this, next);
        }
        return this;
    }

    /** Writes {@code [u32 size]} and a nested entry. */
    <T> void sized(T entry, BiConsumer<EntryWriter, T> fields) {
        int start = u32(0).size;
        fields.accept(this, entry);
        if (buffer != null) {
            buffer.putInt(start - Integer.BYTES, size - start);
        }
    }
}

package io.flaredb.compare.ycsb;

import io.flaredb.bytes.Bytes;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import site.ycsb.ByteArrayByteIterator;
import site.ycsb.ByteIterator;

/**
 * Encodes the fields of a YCSB record as one value. Each field is {@code [u16 name size][name][u32
 * value size][value]}, big-endian.
 */
final class Row {
    private final Map<String, byte[]> fields = new LinkedHashMap<>();

    /** Creates an empty row. */
    Row() {}

    /**
     * Decodes a stored value.
     *
     * @throws IllegalArgumentException if the value was not produced by {@link #encode()}
     */
    Row(Bytes stored) {
        ByteBuffer bytes = ByteBuffer.wrap(stored.unsafeArray());
        try {
            while (bytes.hasRemaining()) {
                byte[] name = new byte[Short.toUnsignedInt(bytes.getShort())];
                bytes.get(name);
                int size = bytes.getInt();
                if (size < 0 || size > bytes.remaining()) {
                    throw new IllegalArgumentException("malformed row: " + stored);
                }
                byte[] value = new byte[size];
                bytes.get(value);
                fields.put(new String(name, StandardCharsets.UTF_8), value);
            }
        } catch (BufferUnderflowException e) {
            throw new IllegalArgumentException("malformed row: " + stored, e);
        }
    }

    /** Adds or overwrites fields. Consumes the iterators in {@code values}. */
    void set(Map<String, ByteIterator> values) {
        values.forEach((name, value) -> fields.put(name, value.toArray()));
    }

    /** Adds or overwrites the fields of {@code other} and returns this row. */
    Row with(Row other) {
        fields.putAll(other.fields);
        return this;
    }

    Bytes encode() {
        int size = 0;
        for (Map.Entry<String, byte[]> field : fields.entrySet()) {
            size += Short.BYTES + utf8(field.getKey()).length;
            size += Integer.BYTES + field.getValue().length;
        }
        ByteBuffer bytes = ByteBuffer.allocate(size);
        for (Map.Entry<String, byte[]> field : fields.entrySet()) {
            byte[] name = utf8(field.getKey());
            bytes.putShort((short) name.length).put(name);
            bytes.putInt(field.getValue().length).put(field.getValue());
        }
        return Bytes.wrap(bytes.array());
    }

    private static byte[] utf8(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    /**
     * Returns fields in YCSB's representation.
     *
     * @param wanted the field names, or null for all fields
     */
    Map<String, ByteIterator> select(@Nullable Set<String> wanted) {
        Map<String, ByteIterator> selected = new HashMap<>();
        fields.forEach((name, value) -> {
            if (wanted == null || wanted.contains(name)) {
                selected.put(name, new ByteArrayByteIterator(value));
            }
        });
        return selected;
    }
}

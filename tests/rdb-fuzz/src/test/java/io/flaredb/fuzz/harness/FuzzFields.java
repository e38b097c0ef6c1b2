package io.flaredb.fuzz.harness;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Splits a fuzz input into fields. The fields have a separator instead of a length prefix, so that
 * a mutation that inserts or removes bytes affects only one field.
 */
public final class FuzzFields {
    private static final String SEPARATOR = "|#|";
    private static final Pattern SPLITTER = Pattern.compile(SEPARATOR, Pattern.LITERAL);

    private FuzzFields() {}

    /** Returns the fields of an input, padded with empty fields to at least {@code minimum}. */
    public static List<byte[]> split(byte[] input, int minimum) {
        List<byte[]> fields = new ArrayList<>();
        for (String field : SPLITTER.split(new String(input, ISO_8859_1), -1)) {
            fields.add(field.getBytes(ISO_8859_1));
        }
        while (fields.size() < minimum) {
            fields.add(new byte[0]);
        }
        return fields;
    }

    public static byte[] join(byte[]... fields) {
        List<String> texts = Stream.of(fields).map(field -> new String(field, ISO_8859_1)).toList();
        return String.join(SEPARATOR, texts).getBytes(ISO_8859_1);
    }

    /** Returns the numbers as consecutive big-endian 64-bit integers. */
    public static byte[] u64(long... numbers) {
        ByteBuffer out = ByteBuffer.allocate(numbers.length * Long.BYTES);
        out.asLongBuffer().put(numbers);
        return out.array();
    }
}

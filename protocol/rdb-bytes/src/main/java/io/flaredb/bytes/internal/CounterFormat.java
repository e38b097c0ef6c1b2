package io.flaredb.bytes.internal;

import io.flaredb.bytes.Bytes;
import java.nio.charset.StandardCharsets;
import java.util.OptionalLong;

/** The stored form of a counter: a signed 64-bit integer in decimal ASCII. */
public final class CounterFormat {
    /** The value that an absent counter has. */
    public static final Bytes ZERO = format(0);

    private static final int MAX_BYTES = format(Long.MIN_VALUE).size();

    private CounterFormat() {}

    public static Bytes format(long number) {
        return Bytes.utf8(Long.toString(number));
    }

    /** Accepts only the text that {@link #format} produces. */
    public static OptionalLong parse(Bytes value) {
        if (value.size() > MAX_BYTES) {
            return OptionalLong.empty();
        }
        String text = new String(value.unsafeArray(), StandardCharsets.US_ASCII);
        try {
            long number = Long.parseLong(text);
            return Long.toString(number).equals(text)
                    ? OptionalLong.of(number)
                    : OptionalLong.empty();
        } catch (NumberFormatException e) {
            return OptionalLong.empty();
        }
    }

    /** Returns whether the sum does not fit in a counter. */
    public static boolean overflows(long number, long delta) {
        return delta > 0 ? number > Long.MAX_VALUE - delta : number < Long.MIN_VALUE - delta;
    }
}

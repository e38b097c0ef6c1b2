package io.flaredb.bytes;

import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.Objects;

/**
 * An immutable byte string that represents a key or a value.
 *
 * <p>Instances are ordered the way the store orders keys: lexicographically by unsigned byte value.
 * This class is thread-safe.
 */
public final class Bytes implements Comparable<Bytes> {
    /**
     * The empty byte string. It is valid as a value and as an unbounded end of a {@link KeyRange},
     * but not as a key.
     */
    public static final Bytes EMPTY = new Bytes(new byte[0]);

    private static final int MAX_DISPLAYED_BYTES = 64;

    private final byte[] array;
    private int hash; // 0 until first computed; the data race is benign

    private Bytes(byte[] array) {
        this.array = array;
    }

    /** Returns a byte string that contains a copy of {@code array}. */
    public static Bytes of(byte[] array) {
        return new Bytes(array.clone());
    }

    /** Returns the UTF-8 encoding of {@code text}. */
    public static Bytes utf8(String text) {
        return new Bytes(text.getBytes(StandardCharsets.UTF_8));
    }

    /**
     * Returns a byte string that is backed by {@code array}, without copying it.
     *
     * @param array must not be modified after this call
     */
    public static Bytes wrap(byte[] array) {
        return new Bytes(array);
    }

    /** Returns a copy of the bytes. */
    public byte[] toByteArray() {
        return array.clone();
    }

    /** Returns the backing array without copying it. The caller must not modify the array. */
    public byte[] unsafeArray() {
        return array;
    }

    /** Returns the length in bytes. */
    public int size() {
        return array.length;
    }

    public boolean isEmpty() {
        return array.length == 0;
    }

    /**
     * Decodes the bytes as UTF-8.
     *
     * @throws IllegalStateException if the bytes are not valid UTF-8
     */
    public String utf8() {
        try {
            return StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(array)).toString();
        } catch (CharacterCodingException e) {
            throw new IllegalStateException("not valid UTF-8: " + this, e);
        }
    }

    /** Returns these bytes followed by {@code suffix}. */
    public Bytes concat(Bytes suffix) {
        byte[] joined = Arrays.copyOf(array, Math.addExact(array.length, suffix.array.length));
        System.arraycopy(suffix.array, 0, joined, array.length, suffix.array.length);
        return new Bytes(joined);
    }

    /** Returns whether the first bytes equal {@code prefix}. An empty prefix always matches. */
    public boolean startsWith(Bytes prefix) {
        int size = prefix.array.length;
        return size <= array.length && Arrays.equals(array, 0, size, prefix.array, 0, size);
    }

    /** Calls {@link #slice(int, int)} for the bytes from an offset to the end. */
    public Bytes slice(int fromInclusive) {
        return slice(fromInclusive, array.length);
    }

    /**
     * Returns a copy of the bytes between two offsets.
     *
     * @throws IndexOutOfBoundsException unless {@code 0 <= fromInclusive <= toExclusive <= size()}
     */
    public Bytes slice(int fromInclusive, int toExclusive) {
        Objects.checkFromToIndex(fromInclusive, toExclusive, array.length);
        return new Bytes(Arrays.copyOfRange(array, fromInclusive, toExclusive));
    }

    /** Returns the smallest key greater than this one, which is this key plus a zero byte. */
    public Bytes next() {
        return new Bytes(Arrays.copyOf(array, array.length + 1));
    }

    @Override
    public int compareTo(Bytes other) {
        return Arrays.compareUnsigned(array, other.array);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Bytes that && Arrays.equals(array, that.array);
    }

    @Override
    public int hashCode() {
        int h = hash;
        if (h == 0) {
            h = Arrays.hashCode(array);
            hash = h;
        }
        return h;
    }

    /**
     * Returns a representation for logs and error messages: quoted text if the bytes are printable
     * ASCII, otherwise hexadecimal. Only the first 64 bytes are shown.
     */
    @Override
    public String toString() {
        int shown = Math.min(array.length, MAX_DISPLAYED_BYTES);
        String tail = shown < array.length ? "... (" + array.length + " bytes)" : "";
        for (int i = 0; i < shown; i++) {
            if (array[i] < 0x20 || array[i] == 0x7f) {
                return "0x" + HexFormat.of().formatHex(array, 0, shown) + tail;
            }
        }
        return '"' + new String(array, 0, shown, StandardCharsets.US_ASCII) + '"' + tail;
    }
}

package io.flaredb.client.typed;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.CounterFormat;
import io.flaredb.client.CasKv;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.internal.text.StrictUtf8;
import java.util.Objects;

/**
 * Converts the values of a {@link TypedKv} to and from bytes. Implementations must be thread-safe.
 *
 * <pre>{@code
 * var mapper = JsonMapper.builder().enable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES).build();
 * Codec<User> json = Codec.of(mapper::writeValueAsBytes, bytes -> mapper.readValue(bytes, User.class));
 * }</pre>
 *
 * <p>A decoder must keep or reject the fields that it does not know. An update would erase those
 * that it ignores.
 *
 * @param <V> the type of the values, which are never null
 */
public interface Codec<V> {
    /** UTF-8. Rejects malformed bytes and unpaired surrogates instead of replacing them. */
    Codec<String> STRING = of(Codec::encodeString, bytes -> Bytes.wrap(bytes).utf8());

    /** Decimal ASCII, in exactly the format that {@link CasKv#increment} reads and writes. */
    Codec<Long> LONG = of(value -> encodeString(value.toString()), Codec::decodeLong);

    /** The bytes themselves. */
    Codec<Bytes> BYTES = of(Bytes::toByteArray, Bytes::wrap);

    /**
     * Encodes a value.
     *
     * @throws Exception if that is impossible; the view then throws {@link InvalidRequestException}
     */
    Bytes encode(V value) throws Exception;

    /**
     * Decodes a stored value.
     *
     * @throws Exception if the bytes are invalid; the view then throws {@link DecodingException}
     */
    V decode(Bytes bytes) throws Exception;

    /**
     * Creates a codec from two functions. The arrays are copied, so both may reuse or modify them.
     */
    static <V> Codec<V> of(Conversion<V, byte[]> encoder, Conversion<byte[], V> decoder) {
        Objects.requireNonNull(encoder, "encoder");
        Objects.requireNonNull(decoder, "decoder");
        return new Codec<>() {
            @Override
            public Bytes encode(V value) throws Exception {
                return Bytes.of(encoder.apply(value));
            }

            @Override
            public V decode(Bytes bytes) throws Exception {
                return decoder.apply(bytes.toByteArray());
            }
        };
    }

    /**
     * A function that may throw a checked exception.
     *
     * @param <F> the type of the input
     * @param <T> the type of the result
     */
    @FunctionalInterface
    interface Conversion<F, T> {
        /** Converts the input, or throws if it is invalid. */
        T apply(F input) throws Exception;
    }

    private static byte[] encodeString(String text) {
        return StrictUtf8.encode("value", text).unsafeArray();
    }

    private static long decodeLong(byte[] bytes) {
        return CounterFormat.parse(Bytes.wrap(bytes))
                .orElseThrow(() ->
                        new IllegalArgumentException(
                                Bytes.wrap(bytes)
                                        + " is not a decimal 64-bit integer such as 7 or -12"));
    }
}

package io.flaredb.cli.output;

import com.google.common.base.Preconditions;
import com.google.common.base.Utf8;
import io.flaredb.bytes.Bytes;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.HexFormat;

/** The text representation of keys and values in arguments and in output. */
public enum Encoding {
    /** UTF-8 text. Invalid byte sequences are rejected, never replaced. */
    UTF8,

    /** Two hexadecimal digits per byte. Input may be in either case. */
    HEX,

    /** Base64 as in RFC 4648, section 4. Padding is optional in input. */
    BASE64;

    private static final char REPLACEMENT = '\uFFFD';

    /** Returns whether an argument contains U+FFFD, which the JVM substitutes for invalid UTF-8. */
    public static boolean hasReplacementCharacter(String argument) {
        return argument.indexOf(REPLACEMENT) >= 0;
    }

    /**
     * Decodes a key or value.
     *
     * @throws IllegalArgumentException if the text is not valid in this encoding; the caller
     *     prefixes the message with the argument's name
     */
    public Bytes decode(String text) {
        try {
            return switch (this) {
                case UTF8 -> {
                    Preconditions.checkArgument(!hasReplacementCharacter(text));
                    yield Bytes.utf8(text);
                }
                case HEX -> Bytes.wrap(HexFormat.of().parseHex(text));
                case BASE64 -> Bytes.wrap(Base64.getDecoder().decode(text));
            };
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(problem(), e);
        }
    }

    private String problem() {
        return switch (this) {
            case UTF8 -> "is not valid UTF-8 (or contains U+FFFD); use --encoding hex or base64";
            case HEX -> "is not valid hex; it must consist of pairs of the digits 0-9 and a-f";
            case BASE64 ->
                    "is not valid base64; it must consist of A-Z, a-z, 0-9, + and /, with"
                            + " optional = padding";
        };
    }

    /**
     * Encodes a key or value.
     *
     * @throws NotUtf8Exception if this encoding cannot represent the bytes
     */
    public String encode(Bytes bytes) {
        byte[] array = bytes.unsafeArray();
        return switch (this) {
            case UTF8 -> {
                if (!Utf8.isWellFormed(array)) {
                    throw new NotUtf8Exception(bytes);
                }
                yield new String(array, StandardCharsets.UTF_8);
            }
            case HEX -> HexFormat.of().formatHex(array);
            case BASE64 -> Base64.getEncoder().encodeToString(array);
        };
    }

    /** The advice for a key or value that is not valid UTF-8. */
    public static final String HINT =
            "use --encoding hex or base64, which also applies to the arguments";

    /** Thrown when a result contains a key or value that is not valid UTF-8. */
    public static final class NotUtf8Exception extends RuntimeException {
        private static final long serialVersionUID = 1;

        NotUtf8Exception(Bytes bytes) {
            super("the result is not valid UTF-8 (" + bytes + "); " + HINT);
        }
    }
}

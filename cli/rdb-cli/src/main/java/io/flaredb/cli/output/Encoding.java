package io.flaredb.cli.output;

import io.flaredb.bytes.Bytes;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.HexFormat;

/** The text representation of keys and values in arguments and in output. */
public enum Encoding {
    /** UTF-8 text. Invalid byte sequences are rejected, never replaced. */
    UTF8 {
        @Override
        public Bytes decode(String text) {
            if (hasReplacementCharacter(text)) {
                throw new IllegalArgumentException(
                        "is not valid UTF-8 (or contains U+FFFD); use --encoding hex or base64");
            }
            return Bytes.utf8(text);
        }

        @Override
        public String encode(Bytes bytes) {
            try {
                return StandardCharsets.UTF_8
                        .newDecoder()
                        .decode(ByteBuffer.wrap(bytes.unsafeArray()))
                        .toString();
            } catch (CharacterCodingException e) {
                throw new NotUtf8Exception(bytes);
            }
        }
    },

    /** Two hexadecimal digits per byte. Input may be in either case. */
    HEX {
        @Override
        public Bytes decode(String text) {
            try {
                return Bytes.wrap(HexFormat.of().parseHex(text));
            } catch (IllegalArgumentException e) {
                throw new IllegalArgumentException(
                        "is not valid hex; it must consist of pairs of the digits 0-9 and a-f", e);
            }
        }

        @Override
        public String encode(Bytes bytes) {
            return HexFormat.of().formatHex(bytes.unsafeArray());
        }
    },

    /** Base64 as in RFC 4648, section 4. Padding is optional in input. */
    BASE64 {
        @Override
        public Bytes decode(String text) {
            try {
                return Bytes.wrap(Base64.getDecoder().decode(text));
            } catch (IllegalArgumentException e) {
                throw new IllegalArgumentException(
                        "is not valid base64; it must consist of A-Z, a-z, 0-9, + and /, with"
                                + " optional = padding",
                        e);
            }
        }

        @Override
        public String encode(Bytes bytes) {
            return Base64.getEncoder().encodeToString(bytes.unsafeArray());
        }
    };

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
    public abstract Bytes decode(String text);

    /**
     * Encodes a key or value.
     *
     * @throws NotUtf8Exception if this encoding cannot represent the bytes
     */
    public abstract String encode(Bytes bytes);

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

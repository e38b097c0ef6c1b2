package io.flaredb.etcd.gateway;

import com.google.common.base.Ascii;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.util.JsonFormat;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.rpc.BoundedDecoder;
import io.grpc.Status;
import java.nio.charset.StandardCharsets;

/**
 * Decodes the consecutive JSON objects of a request body. Not thread-safe.
 *
 * <p>{@link JsonFormat} accepts only one object, and builds a tree of any size for it. A scan
 * therefore finds the end of each object first, and applies the limits of {@link BoundedDecoder}.
 * It also rejects the parser's extensions of JSON, which could hide elements from the scan.
 */
final class JsonRequestReader {
    /** A nested message adds an object, and possibly an array. */
    private static final int MAX_DEPTH = 2 * BoundedDecoder.MAX_DEPTH;

    private static final int MAX_ERROR_CHARS = 200;
    private static final JsonFormat.Parser PARSER = JsonFormat.parser().ignoringUnknownFields();

    private final byte[] body;
    private int position;

    JsonRequestReader(byte[] body) {
        this.body = body;
    }

    boolean hasNext() {
        while (position < body.length && isSpace(body[position])) {
            position++;
        }
        return position < body.length;
    }

    /**
     * Returns the next message, or an empty one at the end of the body.
     *
     * @throws EtcdException if it is malformed or exceeds a limit
     */
    Message next(Message prototype) {
        Message.Builder message = prototype.newBuilderForType();
        if (hasNext()) {
            int start = position;
            skipObject();
            try {
                PARSER.merge(
                        new String(body, start, position - start, StandardCharsets.UTF_8), message);
            } catch (InvalidProtocolBufferException e) {
                throw invalid(
                        Ascii.truncate(String.valueOf(e.getMessage()), MAX_ERROR_CHARS, "..."));
            }
        }
        return message.build();
    }

    private void skipObject() {
        if (body[position] != '{') {
            throw unexpected(position);
        }
        int depth = 0;
        int elements = 0;
        boolean allowsString = false;
        do {
            byte next = read();
            switch (next) {
                case '{', '[' -> depth++;
                case '}', ']' -> depth--;
                case ',', ':' -> {}
                case '"' -> {
                    if (!allowsString) {
                        throw unexpected(position - 1);
                    }
                    skipString();
                }
                default -> {
                    if (!isSpace(next)
                            && !Character.isLetterOrDigit(next)
                            && "+-.".indexOf(next) < 0) {
                        throw unexpected(position - 1);
                    }
                }
            }
            boolean startsElement = next == '{' || next == '[' || next == ',';
            allowsString = startsElement || next == ':' || (allowsString && isSpace(next));
            if ((startsElement && ++elements > BoundedDecoder.MAX_FIELDS) || depth > MAX_DEPTH) {
                throw invalid(
                        "it has more than %d elements or %d levels of nesting"
                                .formatted(BoundedDecoder.MAX_FIELDS, MAX_DEPTH));
            }
        } while (depth > 0);
    }

    private void skipString() {
        for (byte next = read(); next != '"'; next = read()) {
            if (next == '\\') {
                var _ = read();
            }
        }
    }

    private byte read() {
        if (position == body.length) {
            throw invalid("unexpected EOF");
        }
        return body[position++];
    }

    private static boolean isSpace(byte character) {
        return character == ' ' || character == '\n' || character == '\r' || character == '\t';
    }

    private static EtcdException unexpected(int offset) {
        return invalid(
                "unexpected character at offset %d; it must be a JSON object".formatted(offset));
    }

    private static EtcdException invalid(String problem) {
        return new EtcdException(
                Status.INVALID_ARGUMENT.withDescription("cannot decode the request: " + problem));
    }
}

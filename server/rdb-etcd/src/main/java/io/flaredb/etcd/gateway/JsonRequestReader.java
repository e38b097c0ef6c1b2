package io.flaredb.etcd.gateway;

import com.google.common.base.Ascii;
import com.google.common.collect.Lists;
import com.google.common.primitives.Ints;
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import com.google.gson.JsonPrimitive;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.EnumDescriptor;
import com.google.protobuf.Descriptors.EnumValueDescriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.util.JsonFormat;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.rpc.decoding.BoundedDecoder;
import io.grpc.Status;
import java.nio.charset.StandardCharsets;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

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
    private static final int MAX_NUMBER_CHARS = 32;
    private static final Pattern LARGE_EXPONENT = Pattern.compile("[eE][+-]?\\p{Nd}{3}");
    private static final JsonFormat.Parser PARSER = JsonFormat.parser().ignoringUnknownFields();

    private final byte[] body;
    private final int maxElements;
    private int position;

    JsonRequestReader(byte[] body, int maxElements) {
        this.maxElements = maxElements;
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
            String json = new String(body, start, position - start, StandardCharsets.UTF_8);
            try {
                checkValues(
                        JsonParser.parseString(json).getAsJsonObject(),
                        prototype.getDescriptorForType());
                PARSER.merge(json, message);
            } catch (InvalidProtocolBufferException | JsonParseException e) {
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
            if ((startsElement && ++elements > maxElements) || depth > MAX_DEPTH) {
                throw invalid(
                        "it has more than %d elements or %d levels of nesting"
                                .formatted(maxElements, MAX_DEPTH));
            }
        } while (depth > 0);
    }

    /**
     * JsonFormat takes quadratic time for many digits, and expands any exponent. It also ignores an
     * unknown enum name, so that a transaction would make the default comparison instead.
     */
    private static void checkValues(JsonObject object, Descriptor type) {
        for (FieldDescriptor field : type.getFields()) {
            checkValues(object.get(field.getName()), field);
            if (!field.getJsonName().equals(field.getName())) {
                checkValues(object.get(field.getJsonName()), field);
            }
        }
    }

    private static void checkValues(@Nullable JsonElement value, FieldDescriptor field) {
        FieldDescriptor.JavaType type = field.getJavaType();
        if (value instanceof JsonArray array) {
            array.forEach(each -> checkValues(each, field));
        } else if (value instanceof JsonObject object && type == FieldDescriptor.JavaType.MESSAGE) {
            checkValues(object, field.getMessageType());
        } else if (value instanceof JsonPrimitive primitive
                && type != FieldDescriptor.JavaType.BYTE_STRING
                && type != FieldDescriptor.JavaType.STRING
                && (primitive.getAsString().length() > MAX_NUMBER_CHARS
                        || LARGE_EXPONENT.matcher(primitive.getAsString()).find())) {
            throw invalid(
                    "%s has more than %d characters, or an exponent above 99"
                            .formatted(field.getName(), MAX_NUMBER_CHARS));
        } else if (value instanceof JsonPrimitive primitive
                && type == FieldDescriptor.JavaType.ENUM) {
            checkEnum(primitive.getAsString(), field);
        }
    }

    private static void checkEnum(String value, FieldDescriptor field) {
        EnumDescriptor type = field.getEnumType();
        if (type.findValueByName(value) == null && Ints.tryParse(value) == null) {
            throw invalid(
                    "%s is %s; it must be one of %s"
                            .formatted(
                                    field.getName(),
                                    value,
                                    Lists.transform(
                                            type.getValues(), EnumValueDescriptor::getName)));
        }
    }

    private void skipString() {
        for (byte next = read(); next != '"'; next = read()) {
            if (next == '\\') {
                read();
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
        return new EtcdException(Status.INVALID_ARGUMENT, "cannot decode the request: " + problem);
    }
}

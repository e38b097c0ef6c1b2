package io.flaredb.etcd.gateway;

import com.google.gson.JsonPrimitive;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.EnumValueDescriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.WireFormat;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.Base64;
import java.util.Deque;
import org.jspecify.annotations.Nullable;

/**
 * Converts a serialized response to JSON, one piece at a time. {@code JsonFormat} would need the
 * decoded message and the whole text, and each can be ten times as large. Supports the field types
 * of etcd's responses. Not thread-safe.
 */
final class JsonTranscoder {
    /** A multiple of 3, so that Base64 needs no padding within a value. */
    private static final int PIECE_BYTES = 24 << 10;

    private static final class OpenObject {
        final Descriptor type;
        final int outerLimit;
        @Nullable FieldDescriptor lastField;

        OpenObject(Descriptor type, int outerLimit) {
            this.type = type;
            this.outerLimit = outerLimit;
        }

        String endOfLastField() {
            return lastField != null && lastField.isRepeated() ? "]" : "";
        }
    }

    private final CodedInputStream input;
    private final Deque<OpenObject> open = new ArrayDeque<>();
    private final StringBuilder text = new StringBuilder();
    private int remainingValueBytes;

    JsonTranscoder(Descriptor type, byte[] message) {
        this(type, CodedInputStream.newInstance(message));
    }

    JsonTranscoder(Descriptor type, CodedInputStream message) {
        input = message;
        open.push(new OpenObject(type, Integer.MAX_VALUE));
        text.append('{');
    }

    boolean hasNext() {
        return !open.isEmpty();
    }

    /** Returns the next piece in UTF-8. */
    byte[] next() {
        return next(PIECE_BYTES);
    }

    /** Returns a piece of at least this size, unless it is the last. */
    byte[] next(int minBytes) {
        try {
            while (hasNext() && text.length() < minBytes) {
                if (remainingValueBytes > 0) {
                    continueBytes();
                } else {
                    nextField(open.element());
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        byte[] piece = text.toString().getBytes(StandardCharsets.UTF_8);
        text.setLength(0);
        return piece;
    }

    private void nextField(OpenObject object) throws IOException {
        int tag = input.readTag();
        if (tag == 0) {
            text.append(object.endOfLastField()).append('}');
            input.popLimit(open.pop().outerLimit);
            return;
        }
        FieldDescriptor field = object.type.findFieldByNumber(WireFormat.getTagFieldNumber(tag));
        if (field == null) {
            input.skipField(tag);
            return;
        }
        if (field.equals(object.lastField)) {
            text.append(',');
        } else {
            text.append(object.endOfLastField())
                    .append(object.lastField == null ? "\"" : ",\"")
                    .append(field.getName())
                    .append(field.isRepeated() ? "\":[" : "\":");
            object.lastField = field;
        }
        startValue(field);
    }

    private void startValue(FieldDescriptor field) throws IOException {
        switch (field.getType()) {
            case MESSAGE -> {
                open.push(
                        new OpenObject(
                                field.getMessageType(), input.pushLimit(input.readRawVarint32())));
                text.append('{');
            }
            case BYTES -> {
                remainingValueBytes = input.readRawVarint32();
                text.append('"');
                continueBytes();
            }
            case ENUM -> {
                int number = input.readEnum();
                EnumValueDescriptor value = field.getEnumType().findValueByNumber(number);
                text.append(value == null ? String.valueOf(number) : '"' + value.getName() + '"');
            }
            case STRING -> text.append(new JsonPrimitive(input.readString()));
            case BOOL -> text.append(input.readBool());
            case UINT32 -> text.append(Integer.toUnsignedLong(input.readUInt32()));
            case INT64 -> text.append('"').append(input.readInt64()).append('"');
            case UINT64 ->
                    text.append('"').append(Long.toUnsignedString(input.readUInt64())).append('"');
            default ->
                    throw new IllegalArgumentException(
                            "%s has the unsupported type %s"
                                    .formatted(field.getFullName(), field.getType()));
        }
    }

    private void continueBytes() throws IOException {
        int size = Math.min(remainingValueBytes, PIECE_BYTES);
        remainingValueBytes -= size;
        text.append(Base64.getEncoder().encodeToString(input.readRawBytes(size)))
                .append(remainingValueBytes == 0 ? "\"" : "");
    }
}

package io.flaredb.rpc.decoding;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.DiscardUnknownFieldsParser;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import com.google.protobuf.WireFormat;
import io.grpc.MethodDescriptor.Marshaller;
import io.grpc.MethodDescriptor.PrototypeMarshaller;
import java.io.IOException;
import java.io.InputStream;
import java.lang.ref.WeakReference;
import java.util.HashMap;
import java.util.Map;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Decodes untrusted protobuf messages of one type in bounded time and memory.
 *
 * <p>The protobuf parser turns a 2-byte field into an object of 50 to 200 bytes, so one large
 * message could exhaust the heap. This decoder first scans the message without allocating, and
 * rejects it if it has any of the following:
 *
 * <ul>
 *   <li>more than {@value #MAX_FIELDS} fields in total, counting every list element at every depth
 *   <li>more than {@value #MAX_IGNORED_FIELDS} fields in one nested message that are unknown or
 *       repeat a singular field
 *   <li>more than {@value #MAX_DEPTH} levels of nested messages or groups
 *   <li>a known field with the wrong wire type, which the parser would silently skip
 * </ul>
 *
 * <p>A message is decoded in full or not at all. Unknown fields within these limits are accepted
 * and discarded, so they are never stored or forwarded. Thread-safe.
 *
 * @param <M> the message type
 */
public final class BoundedDecoder<M extends Message> {
    /** More than three times the number of fields in the largest valid batch. */
    public static final int MAX_FIELDS = 100_000;

    /** Leaves room for the fields of newer clients. */
    public static final int MAX_IGNORED_FIELDS = 100;

    /** The maximum number of nesting levels below the top-level message. */
    public static final int MAX_DEPTH = 32;

    private static final int MAX_REUSED_BUFFER_BYTES = 4 << 20;

    private static final ThreadLocal<WeakReference<byte[]>> BUFFER =
            ThreadLocal.withInitial(() -> new WeakReference<>(null));

    private final Schema schema;
    private final Parser<M> parser;
    private final int maxFields;

    private BoundedDecoder(Schema schema, Parser<M> parser, int maxFields) {
        this.maxFields = maxFields;
        this.schema = schema;
        this.parser = parser;
    }

    /** Returns a decoder for the type of {@code prototype}. Create it once and reuse it. */
    @SuppressWarnings("unchecked") // a message's parser returns the message's own class
    public static <M extends Message> BoundedDecoder<M> of(M prototype) {
        return new BoundedDecoder<>(
                Schema.of(prototype.getDescriptorForType(), new HashMap<>()),
                DiscardUnknownFieldsParser.wrap((Parser<M>) prototype.getParserForType()),
                MAX_FIELDS);
    }

    /** Returns a decoder with another limit than {@link #MAX_FIELDS}. */
    public BoundedDecoder<M> withMaxFields(int value) {
        return new BoundedDecoder<>(schema, parser, value);
    }

    /** Returns a decoder for the messages of a generated gRPC method. */
    public static BoundedDecoder<Message> forMarshaller(Marshaller<?> marshaller) {
        if (marshaller instanceof PrototypeMarshaller<?> protobuf
                && protobuf.getMessagePrototype() instanceof Message prototype) {
            return of(prototype);
        }
        throw new IllegalArgumentException(marshaller + " is not a protobuf marshaller");
    }

    /**
     * Decodes a message. The result does not refer to the array.
     *
     * @throws InvalidProtocolBufferException if the message is malformed or exceeds a limit
     */
    public M decode(byte[] message) throws InvalidProtocolBufferException {
        scan(CodedInputStream.newInstance(message));
        return parser.parseFrom(message);
    }

    /**
     * Decodes a message without copying. The result's {@code bytes} fields retain {@code message}.
     *
     * @throws InvalidProtocolBufferException if the message is malformed or exceeds a limit
     */
    public M decode(ByteString message) throws InvalidProtocolBufferException {
        scan(message.newCodedInput());
        CodedInputStream in = message.newCodedInput();
        in.enableAliasing(true);
        return parser.parseFrom(in);
    }

    /**
     * Decodes a message that gRPC has received in full.
     *
     * @param admission receives the number of fields before they are allocated, and may throw
     */
    public M decode(InputStream message, IntConsumer admission) throws IOException {
        int size = message.available();
        byte[] buffer = buffer(size);
        if (message.readNBytes(buffer, 0, size) != size || message.read() != -1) {
            throw new IOException("the message does not have its announced size of " + size);
        }
        admission.accept(scan(CodedInputStream.newInstance(buffer, 0, size)));
        return parser.parseFrom(buffer, 0, size);
    }

    private static byte[] buffer(int size) {
        byte[] buffer = BUFFER.get().get();
        if (buffer == null || buffer.length < size) {
            buffer = new byte[size];
            if (size <= MAX_REUSED_BUFFER_BYTES) {
                BUFFER.set(new WeakReference<>(buffer));
            }
        }
        return buffer;
    }

    /** Checks the limits and returns the number of fields. */
    private int scan(CodedInputStream in) throws InvalidProtocolBufferException {
        Scan scan = new Scan(in, maxFields);
        try {
            scan.message(schema, 0);
        } catch (InvalidProtocolBufferException e) {
            throw e;
        } catch (IOException e) {
            throw new InvalidProtocolBufferException(e);
        }
        return scan.fields;
    }

    /** The fields of a message type, indexed by field number. */
    private static final class Schema {
        private final String name;
        private final @Nullable Field[] byNumber;

        private Schema(Descriptor type) {
            name = type.getName();
            int highest =
                    type.getFields().stream().mapToInt(FieldDescriptor::getNumber).max().orElse(0);
            byNumber = new Field[highest + 1];
        }

        /** Returns the schema of a type. {@code known} ends the recursion of a recursive type. */
        static Schema of(Descriptor type, Map<Descriptor, Schema> known) {
            Schema existing = known.get(type);
            if (existing != null) {
                return existing;
            }
            Schema schema = new Schema(type);
            known.put(type, schema);
            for (FieldDescriptor field : type.getFields()) {
                if (field.getType() == FieldDescriptor.Type.GROUP
                        || field.getIndex() >= Long.SIZE) {
                    throw new IllegalArgumentException(
                            field.getFullName() + " is a group, or its message has over 64 fields");
                }
                schema.byNumber[field.getNumber()] =
                        new Field(
                                type.getName() + "." + field.getName(),
                                field.getLiteType().getWireType(),
                                field.isRepeated() ? 0 : 1L << field.getIndex(),
                                field.isPackable(),
                                field.getType() == FieldDescriptor.Type.MESSAGE
                                        ? of(field.getMessageType(), known)
                                        : null);
            }
            return schema;
        }

        @Nullable Field field(int number) {
            return number < byNumber.length ? byNumber[number] : null;
        }
    }

    /**
     * The properties of a field that the scan checks.
     *
     * @param singularBit identifies a singular field within its message; 0 for a repeated field
     * @param schema the type of a message field
     */
    private record Field(
            String name,
            int wireType,
            long singularBit,
            boolean packable,
            @Nullable Schema schema) {}

    /** One pass over one message. */
    private static final class Scan {
        private final CodedInputStream in;
        private final int maxFields;
        private int fields;

        Scan(CodedInputStream in, int maxFields) {
            this.maxFields = maxFields;
            this.in = in;
        }

        void message(Schema schema, int depth) throws IOException {
            checkDepth(schema, depth);
            long seen = 0;
            int ignored = 0;
            for (int tag = in.readTag(); tag != 0; tag = in.readTag()) {
                Field field = schema.field(WireFormat.getTagFieldNumber(tag));
                if (field == null) {
                    ignored = unknownField(schema, tag, depth, ignored);
                    continue;
                }
                if ((seen & field.singularBit) != 0 && ++ignored > MAX_IGNORED_FIELDS) {
                    throw tooManyIgnored(schema, "a repetition of the field " + field.name);
                }
                seen |= field.singularBit;
                knownField(field, tag, depth);
            }
        }

        private void knownField(Field field, int tag, int depth) throws IOException {
            count(field.name);
            int wireType = WireFormat.getTagWireType(tag);
            if (wireType != field.wireType) {
                if (!field.packable || wireType != WireFormat.WIRETYPE_LENGTH_DELIMITED) {
                    throw invalid(
                            "the field %s has wire type %d; it must be %d"
                                    .formatted(field.name, wireType, field.wireType));
                }
                packedElements(field);
            } else if (field.schema != null) {
                int outerLimit = pushLength();
                message(field.schema, depth + 1);
                in.popLimit(outerLimit);
            } else {
                in.skipField(tag);
            }
        }

        private void packedElements(Field field) throws IOException {
            int outerLimit = pushLength();
            while (!in.isAtEnd()) {
                count(field.name);
                in.skipField(field.wireType); // uses only the wire type of its argument
            }
            in.popLimit(outerLimit);
        }

        /** Skips an unknown field, and returns the new number of ignored fields of its message. */
        private int unknownField(Schema schema, int tag, int depth, int ignoredBefore)
                throws IOException {
            int number = WireFormat.getTagFieldNumber(tag);
            int ignored = ignoredBefore + 1;
            if (ignored > MAX_IGNORED_FIELDS) {
                throw tooManyIgnored(schema, "the unknown field " + number);
            }
            count(schema.name);
            switch (WireFormat.getTagWireType(tag)) {
                case WireFormat.WIRETYPE_START_GROUP -> {
                    checkDepth(schema, depth + 1);
                    int endTag = number << 3 | WireFormat.WIRETYPE_END_GROUP;
                    for (int inner = in.readTag(); inner != endTag; inner = in.readTag()) {
                        if (inner == 0) {
                            throw invalid(
                                    "group %d in %s has no end".formatted(number, schema.name));
                        }
                        ignored = unknownField(schema, inner, depth + 1, ignored);
                    }
                }
                case WireFormat.WIRETYPE_END_GROUP ->
                        throw invalid("group %d in %s has no start".formatted(number, schema.name));
                default -> in.skipField(tag);
            }
            return ignored;
        }

        private int pushLength() throws IOException {
            return in.pushLimit(in.readRawVarint32());
        }

        private void count(String where) throws InvalidProtocolBufferException {
            if (++fields > maxFields) {
                throw invalid(
                        ("the message has at least %d fields and list elements, the last in %s;"
                                        + " the maximum is %d")
                                .formatted(fields, where, maxFields));
            }
        }

        private static void checkDepth(Schema schema, int depth)
                throws InvalidProtocolBufferException {
            if (depth > MAX_DEPTH) {
                throw invalid(
                        "the message is nested at least %d levels deep in %s; the maximum is %d"
                                .formatted(depth, schema.name, MAX_DEPTH));
            }
        }

        private static InvalidProtocolBufferException tooManyIgnored(Schema schema, String last) {
            return invalid(
                    "%s has at least %d unknown or duplicate fields, including %s; the maximum is %d"
                            .formatted(
                                    schema.name, MAX_IGNORED_FIELDS + 1, last, MAX_IGNORED_FIELDS));
        }

        private static InvalidProtocolBufferException invalid(String problem) {
            return new InvalidProtocolBufferException(problem);
        }
    }
}

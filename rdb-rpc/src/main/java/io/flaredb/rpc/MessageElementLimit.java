package io.flaredb.rpc;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import io.grpc.MethodDescriptor.Marshaller;
import io.grpc.ServerMethodDefinition;
import io.grpc.ServerServiceDefinition;
import io.grpc.ServiceDescriptor;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;

/**
 * A request marshaller that limits the number of top-level protobuf elements that are parsed.
 *
 * <p>A 2-byte element, such as an empty command, becomes an object of about 50 bytes, so a single
 * message of the maximum size could exhaust the heap. Only the first {@value #MAX_ELEMENTS}
 * elements are parsed. That is more than any RPC accepts, so request validation then rejects the
 * truncated message for its element count. Nested elements are not counted, because no valid
 * request has many.
 */
final class MessageElementLimit<Q> implements Marshaller<Q> {
    static final int MAX_ELEMENTS = 100_000;

    /** Messages up to this size cannot expand enough to matter and are not inspected. */
    private static final int SMALL_BYTES = 256 * 1024;

    private final Marshaller<Q> parser;

    private MessageElementLimit(Marshaller<Q> parser) {
        this.parser = parser;
    }

    /** Returns the service with the limit applied to the requests of all its methods. */
    static ServerServiceDefinition on(ServerServiceDefinition service) {
        var descriptor =
                ServiceDescriptor.newBuilder(service.getServiceDescriptor().getName())
                        .setSchemaDescriptor(service.getServiceDescriptor().getSchemaDescriptor());
        var methods = service.getMethods().stream().map(MessageElementLimit::limited).toList();
        methods.forEach(method -> descriptor.addMethod(method.getMethodDescriptor()));
        var limited = ServerServiceDefinition.builder(descriptor.build());
        methods.forEach(limited::addMethod);
        return limited.build();
    }

    private static <Q, R> ServerMethodDefinition<Q, R> limited(
            ServerMethodDefinition<Q, R> original) {
        var method = original.getMethodDescriptor();
        return ServerMethodDefinition.create(
                method.toBuilder(
                                new MessageElementLimit<>(method.getRequestMarshaller()),
                                method.getResponseMarshaller())
                        .build(),
                original.getServerCallHandler());
    }

    @Override
    public InputStream stream(Q request) {
        return parser.stream(request);
    }

    @Override
    public Q parse(InputStream message) {
        try {
            return message.available() <= SMALL_BYTES
                    ? parser.parse(message)
                    : parser.parse(truncate(message));
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read a buffered request message", e);
        }
    }

    private static InputStream truncate(InputStream message) throws IOException {
        message.mark(Integer.MAX_VALUE);
        int bytes = truncatedLength(message);
        message.reset();
        return bytes == message.available()
                ? message
                : new ByteArrayInputStream(message.readNBytes(bytes));
    }

    /** Returns the full length for a malformed message, so that the parser reports the error. */
    private static int truncatedLength(InputStream message) throws IOException {
        int fullLength = message.available();
        CodedInputStream in = CodedInputStream.newInstance(message);
        try {
            for (int element = 0; element < MAX_ELEMENTS; element++) {
                int tag = in.readTag();
                if (tag == 0 || !in.skipField(tag)) {
                    return fullLength;
                }
            }
        } catch (InvalidProtocolBufferException e) {
            return fullLength;
        }
        return in.getTotalBytesRead();
    }
}

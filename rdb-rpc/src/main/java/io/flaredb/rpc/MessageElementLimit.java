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
 * Bounds what becomes of a request in memory: a part of two bytes, say an empty command, becomes an
 * object of fifty, so that one message of the largest size could fill the heap.
 *
 * <p>Of a message with more than {@value #MAX_PARTS} parts only so many are read. That is more than
 * any call takes: it is refused for their number, by whoever refuses others for theirs. Parts of
 * parts are not counted: no client has reason to send many.
 */
final class MessageElementLimit<Q> implements Marshaller<Q> {
    static final int MAX_PARTS = 100_000;

    /** Smaller ones cannot become large. */
    private static final int SMALL_BYTES = 256 * 1024;

    private final Marshaller<Q> parser;

    private MessageElementLimit(Marshaller<Q> parser) {
        this.parser = parser;
    }

    /** The same service with the limit on all that it is sent. */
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

    private static <Q, R> ServerMethodDefinition<Q, R> limited(ServerMethodDefinition<Q, R> whole) {
        var method = whole.getMethodDescriptor();
        return ServerMethodDefinition.create(
                method.toBuilder(
                                new MessageElementLimit<>(method.getRequestMarshaller()),
                                method.getResponseMarshaller())
                        .build(),
                whole.getServerCallHandler());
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
                    : parser.parse(firstParts(message));
        } catch (IOException e) {
            throw new UncheckedIOException("a message in memory cannot be read", e);
        }
    }

    private static InputStream firstParts(InputStream message) throws IOException {
        message.mark(Integer.MAX_VALUE);
        int bytes = lengthOfFirstParts(message);
        message.reset();
        return bytes == message.available()
                ? message
                : new ByteArrayInputStream(message.readNBytes(bytes));
    }

    /** All, where the message is none: the parser says so. */
    private static int lengthOfFirstParts(InputStream message) throws IOException {
        int all = message.available();
        CodedInputStream in = CodedInputStream.newInstance(message);
        try {
            for (int part = 0; part < MAX_PARTS; part++) {
                int tag = in.readTag();
                if (tag == 0 || !in.skipField(tag)) {
                    return all;
                }
            }
        } catch (InvalidProtocolBufferException e) {
            return all;
        }
        return in.getTotalBytesRead();
    }
}

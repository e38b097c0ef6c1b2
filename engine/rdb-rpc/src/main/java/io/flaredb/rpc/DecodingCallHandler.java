package io.flaredb.rpc;

import com.google.protobuf.Message;
import io.flaredb.rpc.decoding.BoundedDecoder;
import io.flaredb.rpc.decoding.DecodingLimits;
import io.flaredb.rpc.memory.InboundMemoryLimiter;
import io.grpc.BindableService;
import io.grpc.KnownLength;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor.Marshaller;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerMethodDefinition;
import io.grpc.ServerServiceDefinition;
import io.grpc.ServiceDescriptor;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.Objects;

/**
 * Decodes the requests of one method with a {@link BoundedDecoder} and passes them to the method's
 * handler. A request that cannot be decoded closes its call with INVALID_ARGUMENT, and the handler
 * sees a cancellation.
 *
 * <p>A marshaller cannot do this, because gRPC reports its exceptions as UNKNOWN, without their
 * message, and logs a stack trace for each.
 */
final class DecodingCallHandler<Q, R> implements ServerCallHandler<InputStream, R> {
    private static final Marshaller<InputStream> UNDECODED =
            new Marshaller<>() {
                @Override
                public InputStream stream(InputStream message) {
                    return message;
                }

                @Override
                public InputStream parse(InputStream message) {
                    return message;
                }
            };

    private final ServerCallHandler<Q, R> handler;
    private final BoundedDecoder<Message> decoder;
    private final DecodingLimits limits;

    private DecodingCallHandler(ServerMethodDefinition<Q, R> method, DecodingLimits limits) {
        this.handler = method.getServerCallHandler();
        this.decoder =
                BoundedDecoder.forMarshaller(method.getMethodDescriptor().getRequestMarshaller())
                        .withMaxFields(limits.fields());
        this.limits = limits;
    }

    /** Binds a service so that all its methods decode requests of up to {@code maxBytes}. */
    static ServerServiceDefinition bind(BindableService service, int maxBytes) {
        return bind(service, new DecodingLimits(maxBytes, maxBytes, BoundedDecoder.MAX_FIELDS));
    }

    static ServerServiceDefinition bind(BindableService service, DecodingLimits limits) {
        ServerServiceDefinition original = service.bindService();
        var descriptor =
                ServiceDescriptor.newBuilder(original.getServiceDescriptor().getName())
                        .setSchemaDescriptor(original.getServiceDescriptor().getSchemaDescriptor());
        var methods = original.getMethods().stream().map(method -> bind(method, limits)).toList();
        methods.forEach(method -> descriptor.addMethod(method.getMethodDescriptor()));
        var bound = ServerServiceDefinition.builder(descriptor.build());
        methods.forEach(bound::addMethod);
        return bound.build();
    }

    private static <Q, R> ServerMethodDefinition<InputStream, R> bind(
            ServerMethodDefinition<Q, R> original, DecodingLimits limits) {
        var method = original.getMethodDescriptor();
        return ServerMethodDefinition.create(
                method.toBuilder(UNDECODED, method.getResponseMarshaller()).build(),
                new DecodingCallHandler<>(original, limits));
    }

    @Override
    @SuppressWarnings("unchecked") // a call uses its request type only in its method descriptor
    public ServerCall.Listener<InputStream> startCall(
            ServerCall<InputStream, R> undecoded, Metadata headers) {
        ServerCall<Q, R> call = new SynchronizedCall<>((ServerCall<Q, R>) undecoded);
        return new DecodingListener(call, handler.startCall(call, headers));
    }

    @SuppressWarnings("unchecked") // the decoder was created for the method's request type
    private Q decode(InputStream received) throws IOException {
        InputStream message = received instanceof KnownLength ? received : decompress(received);
        if (message.available() > limits.bytes()) {
            throw new IOException(
                    "the message is %d bytes; the maximum is %d"
                            .formatted(message.available(), limits.bytes()));
        }
        return (Q) decoder.decode(message, InboundMemoryLimiter::admitDecodedFields);
    }

    private InputStream decompress(InputStream compressed) throws IOException {
        int limit = Math.min(limits.decompressedBytes(), InboundMemoryLimiter.maxRequestBytes());
        byte[] message = compressed.readNBytes(limit + 1);
        if (message.length > limit) {
            throw new IOException(
                    "the compressed message expands to more than %d bytes".formatted(limit));
        }
        InboundMemoryLimiter.admitDecodedBytes(message.length);
        return new ByteArrayInputStream(message);
    }

    /** Runs on the connection's event loop. */
    private final class DecodingListener extends ServerCall.Listener<InputStream> {
        private final ServerCall<Q, R> call;
        private final ServerCall.Listener<Q> listener;
        private boolean rejected;

        DecodingListener(ServerCall<Q, R> call, ServerCall.Listener<Q> listener) {
            this.call = call;
            this.listener = listener;
        }

        @Override
        public void onMessage(InputStream message) {
            if (rejected) {
                return;
            }
            Q request;
            try {
                request = decode(message);
            } catch (IOException e) {
                reject(
                        Status.INVALID_ARGUMENT.withDescription(
                                "cannot decode the request: " + e.getMessage()),
                        new Metadata());
                return;
            } catch (StatusRuntimeException e) {
                reject(
                        e.getStatus(),
                        Objects.requireNonNullElseGet(e.getTrailers(), Metadata::new));
                return;
            }
            listener.onMessage(request);
        }

        private void reject(Status status, Metadata trailers) {
            rejected = true;
            call.close(status, trailers);
            listener.onCancel();
        }

        @Override
        public void onHalfClose() {
            if (!rejected) {
                listener.onHalfClose();
            }
        }

        @Override
        public void onReady() {
            if (!rejected) {
                listener.onReady();
            }
        }

        @Override
        public void onCancel() {
            if (!rejected) {
                listener.onCancel();
            }
        }

        @Override
        public void onComplete() {
            if (!rejected) {
                listener.onComplete();
            }
        }
    }
}

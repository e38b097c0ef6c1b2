package io.flaredb.rpc.decoding;

import com.google.protobuf.Message;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.Marshaller;
import io.grpc.Status;
import java.io.IOException;
import java.io.InputStream;

/**
 * Decodes a channel's responses with a {@link BoundedDecoder}. A response that is malformed or
 * exceeds a limit cancels its call. The decoder is created for each call, which suits long-lived
 * streams and rare calls. Thread-safe.
 */
public final class BoundedResponseInterceptor implements ClientInterceptor {
    @Override
    public <Q, R> ClientCall<Q, R> interceptCall(
            MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
        Marshaller<R> original = method.getResponseMarshaller();
        BoundedDecoder<Message> decoder = BoundedDecoder.forMarshaller(original);
        Marshaller<R> bounded =
                new Marshaller<>() {
                    @Override
                    public InputStream stream(R response) {
                        return original.stream(response);
                    }

                    @Override
                    @SuppressWarnings("unchecked") // the decoder was created for this type
                    public R parse(InputStream response) {
                        try {
                            return (R) decoder.decode(response, fields -> {});
                        } catch (IOException e) {
                            throw Status.INTERNAL
                                    .withDescription(
                                            "cannot decode the response: " + e.getMessage())
                                    .asRuntimeException();
                        }
                    }
                };
        return next.newCall(
                method.toBuilder(method.getRequestMarshaller(), bounded).build(), options);
    }
}

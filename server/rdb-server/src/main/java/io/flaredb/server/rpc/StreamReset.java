package io.flaredb.server.rpc;

import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.Marshaller;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.io.InputStream;

/**
 * Lets a server reset a response stream. Closing a call would queue the status behind the unsent
 * data. A gRPC server resets a stream, and drops that data, only if a marshaller throws.
 */
public final class StreamReset {
    private StreamReset() {}

    /** Returns a descriptor whose stream is reset when the instance {@code reset} is sent. */
    public static <Q, R> MethodDescriptor<Q, R> resettable(MethodDescriptor<Q, R> method, R reset) {
        Marshaller<R> responses =
                new Marshaller<>() {
                    @Override
                    @SuppressWarnings("ReferenceEquality")
                    public InputStream stream(R response) {
                        if (response == reset) {
                            throw stalled();
                        }
                        return method.streamResponse(response);
                    }

                    @Override
                    public R parse(InputStream response) {
                        return method.parseResponse(response);
                    }
                };
        return method.toBuilder(method.getRequestMarshaller(), responses).build();
    }

    private static StatusRuntimeException stalled() {
        StatusRuntimeException stalled =
                Status.UNAVAILABLE
                        .withDescription("the client does not read its watch stream")
                        .asRuntimeException();
        stalled.setStackTrace(new StackTraceElement[0]); // gRPC logs the exception
        return stalled;
    }
}

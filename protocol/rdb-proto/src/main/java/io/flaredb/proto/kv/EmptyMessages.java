package io.flaredb.proto.kv;

import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.Marshaller;
import io.grpc.MethodDescriptor.PrototypeMarshaller;
import java.util.Objects;

/** The request and the response of an RPC in which no field is set. */
public final class EmptyMessages {
    private EmptyMessages() {}

    public static <Q> Q requestOf(MethodDescriptor<Q, ?> method) {
        return prototypeOf(method.getRequestMarshaller());
    }

    public static <R> R responseOf(MethodDescriptor<?, R> method) {
        return prototypeOf(method.getResponseMarshaller());
    }

    private static <M> M prototypeOf(Marshaller<M> marshaller) {
        return Objects.requireNonNull(((PrototypeMarshaller<M>) marshaller).getMessagePrototype());
    }
}

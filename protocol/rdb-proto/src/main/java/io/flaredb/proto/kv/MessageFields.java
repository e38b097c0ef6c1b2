package io.flaredb.proto.kv;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.grpc.MethodDescriptor.Marshaller;
import io.grpc.MethodDescriptor.PrototypeMarshaller;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Reads and replaces the fields that have the same name in many requests or responses, so that
 * routing and paging need no code for each RPC. This is slower than a generated accessor, but
 * negligible beside a unary call. All methods require a protobuf message that declares the field.
 */
public final class MessageFields {
    private MessageFields() {}

    public static RegionContext context(Object request) {
        return get(request, "context", RegionContext.class);
    }

    public static <Q> Q withContext(Q request, RegionContext context) {
        return with(request, "context", context);
    }

    public static RequestId requestId(Object request) {
        return get(request, "request_id", RequestId.class);
    }

    public static <Q> Q withRequestId(Q request, RequestId id) {
        return with(request, "request_id", id);
    }

    /** Returns null if the response contains a result. */
    public static @Nullable RegionError regionError(Object response) {
        return find(response, "region_error", RegionError.class);
    }

    public static <T> T get(Object message, String name, Class<T> type) {
        return type.cast(((Message) message).getField(field(message, name)));
    }

    /** Returns null if the field is not set. */
    public static <T> @Nullable T find(Object message, String name, Class<T> type) {
        return ((Message) message).hasField(field(message, name)) ? get(message, name, type) : null;
    }

    /** Returns a copy with another value, which is a list for a repeated field. */
    @SuppressWarnings("unchecked") // the builder comes from the message
    public static <M> M with(M message, String name, Object value) {
        return (M) ((Message) message).toBuilder().setField(field(message, name), value).build();
    }

    /** Returns the request or response of an RPC in which no field is set. */
    public static <M> M empty(Marshaller<M> marshaller) {
        return Objects.requireNonNull(((PrototypeMarshaller<M>) marshaller).getMessagePrototype());
    }

    private static FieldDescriptor field(Object message, String name) {
        return Objects.requireNonNull(
                ((Message) message).getDescriptorForType().findFieldByName(name), name);
    }
}

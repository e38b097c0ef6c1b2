package io.flaredb.fuzz.rpc;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.Message;
import io.grpc.MethodDescriptor;
import io.grpc.protobuf.ProtoMethodDescriptorSupplier;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * Builds plausible requests from protobuf descriptors, so that a new RPC or field gets seeds
 * without a change to the fuzz targets.
 */
final class SampleRequests {
    private SampleRequests() {}

    /**
     * Returns requests in which every field is set, and every alternative of a oneof occurs.
     *
     * @param values the values of specific fields, by field name; a recursive field needs one
     */
    static List<Message> of(MethodDescriptor<?, ?> method, Map<String, Object> values) {
        var schema =
                (ProtoMethodDescriptorSupplier)
                        Objects.requireNonNull(method.getSchemaDescriptor());
        return of(schema.getMethodDescriptor().getInputType(), values);
    }

    private static List<Message> of(Descriptor type, Map<String, Object> values) {
        DynamicMessage.Builder complete = DynamicMessage.newBuilder(type);
        for (FieldDescriptor field : type.getFields()) {
            set(complete, field, samples(field, values).getFirst());
        }
        List<Message> variants = new ArrayList<>();
        for (FieldDescriptor field : type.getFields()) {
            for (Object sample : samples(field, values)) {
                variants.add(set(complete.clone(), field, sample).build());
            }
        }
        variants.addFirst(complete.build());
        return variants.stream().distinct().toList();
    }

    private static DynamicMessage.Builder set(
            DynamicMessage.Builder message, FieldDescriptor field, Object value) {
        return message.setField(field, field.isRepeated() ? List.of(value) : value);
    }

    static List<?> samples(FieldDescriptor field, Map<String, Object> values) {
        Object value = values.get(field.getName());
        if (value != null) {
            return List.of(value);
        }
        return switch (field.getJavaType()) {
            case INT -> List.of(1);
            case LONG -> List.of(1L);
            case FLOAT -> List.of(1f);
            case DOUBLE -> List.of(1d);
            case BOOLEAN -> List.of(false, true);
            case STRING -> List.of("127.0.0.1:1");
            case BYTE_STRING ->
                    List.of(ByteString.copyFromUtf8(field.getName().startsWith("end") ? "z" : "k"));
            case ENUM -> field.getEnumType().getValues();
            case MESSAGE -> of(field.getMessageType(), values);
        };
    }
}

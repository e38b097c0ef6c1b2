package io.flaredb.proto.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.grpc.MethodDescriptor;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** The compiler checks the accessors that a constant has. This test checks that none is missing. */
class KvMethodTest {
    private static final ByteString START = ByteString.copyFromUtf8("a");
    private static final ByteString END = ByteString.copyFromUtf8("b");

    static List<KvMethod<?, ?>> methods() {
        return KvMethod.values();
    }

    @Test
    void listsEveryUnaryRpc() {
        var rpcs =
                Stream.of(
                                FlareKvGrpc.getServiceDescriptor(),
                                FlareKvInternalGrpc.getServiceDescriptor())
                        .flatMap(service -> service.getMethods().stream())
                        .filter(rpc -> rpc.getType() == MethodDescriptor.MethodType.UNARY)
                        .map(MethodDescriptor::getBareMethodName);

        assertThat(rpcs)
                .containsExactlyInAnyOrderElementsOf(
                        methods().stream().map(KvMethod::name).toList());
    }

    @ParameterizedTest
    @MethodSource("methods")
    <Q, R> void accessesTheFieldsOfItsMessages(KvMethod<Q, R> method) {
        Q empty = EmptyMessages.requestOf(method.descriptor());
        var context = RegionContext.newBuilder().setRegionId(7).build();
        assertThat(method.context(method.withContext(empty, context))).isEqualTo(context);
        if (method.kind() == KvMethod.Kind.WRITE) {
            var id = RequestId.newBuilder().setSequence(7).build();
            assertThat(method.requestId(method.withRequestId(empty, id))).isEqualTo(id);
        }
        if (fieldOf(empty, "key") != null) {
            assertThat(method.key(empty)).isEmpty();
        }
        if (fieldOf(empty, "end_key") != null) {
            Q ranged = method.withRange(empty, START, END);
            assertThat(List.of(method.key(ranged), method.endKey(ranged)))
                    .containsExactly(START, END);
        }
        var error = RegionError.getDefaultInstance(); // of a kind that only a newer server knows
        assertThat(method.regionError(method.errorResponse(error))).isEqualTo(error);
        assertThat(method.regionError(method.emptyResponse())).isNull();
    }

    private static @Nullable FieldDescriptor fieldOf(Object request, String name) {
        return ((Message) request).getDescriptorForType().findFieldByName(name);
    }
}

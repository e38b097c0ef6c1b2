package io.flaredb.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.BytesValue;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.RawGetRequest;
import io.flaredb.proto.kv.RawGetResponse;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.server.admission.ReadLimits;
import io.grpc.CallOptions;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.Marshaller;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import java.io.InputStream;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Sends requests that no generated client would send to a store, over a real socket. */
@Timeout(60)
class HostileRequestTest {
    private static final ByteString VALUE = ByteString.copyFromUtf8("value");
    private static final List<Throwable> FATAL = new CopyOnWriteArrayList<>();

    private static final Marshaller<ByteString> RAW =
            new Marshaller<>() {
                @Override
                public InputStream stream(ByteString message) {
                    return message.newInput();
                }

                @Override
                public ByteString parse(InputStream message) {
                    throw new UnsupportedOperationException("only requests are raw");
                }
            };

    private static GrpcStoreFixture store;

    @BeforeAll
    static void start(@TempDir Path dataDir) {
        store =
                new GrpcStoreFixture(
                        dataDir, new ReadLimits(2, 1 << 20, 1 << 20, 1 << 20), FATAL::add);
    }

    @AfterAll
    static void stop() {
        store.close();
        assertThat(FATAL).isEmpty();
    }

    @Test
    void rejectsContextOfNestedUnknownGroups() {
        ByteString groups = repeat(ByteString.fromHex("7b".repeat(8) + "7c".repeat(8)), 100_000);
        ByteString asFieldOne = BytesValue.of(groups).toByteString();

        assertThatThrownBy(() -> call(FlareKvGrpc.getRawGetMethod(), asFieldOne))
                .hasMessageContainingAll("INVALID_ARGUMENT", "RegionContext", "the maximum is 100");
    }

    @Test
    void rejectsPutWhoseValueFollowsManyRepetitionsOfKey() {
        ByteString key = ByteString.copyFromUtf8("repeated");
        ByteString keys =
                repeat(RawPutRequest.newBuilder().setKey(key).build().toByteString(), 100_000);
        ByteString context =
                RawPutRequest.newBuilder().setContext(store.context()).build().toByteString();
        ByteString value = RawPutRequest.newBuilder().setValue(VALUE).build().toByteString();

        assertThatThrownBy(() ->
                        call(FlareKvGrpc.getRawPutMethod(), context.concat(keys).concat(value)))
                .hasMessageContainingAll("INVALID_ARGUMENT", "RawPutRequest.key");
        assertThat(get(key).hasValue()).isFalse();
    }

    @Test
    void acceptsPutWithUnknownFieldOfNewerClient() {
        ByteString key = ByteString.copyFromUtf8("newer");
        var put =
                RawPutRequest.newBuilder().setContext(store.context()).setKey(key).setValue(VALUE);

        call(
                FlareKvGrpc.getRawPutMethod(),
                ByteString.fromHex("7a026869").concat(put.build().toByteString()));

        assertThat(get(key).getValue()).isEqualTo(VALUE);
    }

    @Test
    void rejectsMalformedRequestAsInvalidArgument() {
        assertThatThrownBy(() -> call(FlareKvGrpc.getRawGetMethod(), ByteString.fromHex("0a05")))
                .hasMessageStartingWith("INVALID_ARGUMENT: cannot decode the request");
    }

    @Test
    void rejectsLargeHealthCheck() {
        var request = HealthCheckRequest.newBuilder().setService("x".repeat(1 << 20)).build();

        assertThatThrownBy(() -> HealthGrpc.newBlockingStub(store.channel()).check(request))
                .hasMessageContainingAll("INVALID_ARGUMENT", "the maximum is 4096");
    }

    @Test
    void rejectsOversizedHeaders() {
        Metadata headers = new Metadata();
        headers.put(Metadata.Key.of("x", Metadata.ASCII_STRING_MARSHALLER), "x".repeat(9_000));
        var kv =
                FlareKvGrpc.newBlockingStub(store.channel())
                        .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(headers));
        get(VALUE); // connects, so that the client knows the server's limit

        assertThatThrownBy(() -> kv.rawGet(RawGetRequest.getDefaultInstance()))
                .hasStackTraceContaining("8192");
    }

    private static RawGetResponse get(ByteString key) {
        return FlareKvGrpc.newBlockingStub(store.channel())
                .rawGet(RawGetRequest.newBuilder().setContext(store.context()).setKey(key).build());
    }

    private static <R> void call(MethodDescriptor<?, R> method, ByteString request) {
        ClientCalls.blockingUnaryCall(
                store.channel(),
                method.toBuilder(RAW, method.getResponseMarshaller()).build(),
                CallOptions.DEFAULT,
                request);
    }

    private static ByteString repeat(ByteString part, int times) {
        return ByteString.copyFrom(Collections.nCopies(times, part));
    }
}

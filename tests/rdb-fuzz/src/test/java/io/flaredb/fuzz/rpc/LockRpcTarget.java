package io.flaredb.fuzz.rpc;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.flaredb.proto.kv.AcquireLockRequest;
import io.flaredb.proto.kv.FlareLockGrpc;
import io.grpc.MethodDescriptor;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** Fuzzes the lock service, {@code lockpb.proto}. */
public final class LockRpcTarget extends StoreRpcTarget {
    public LockRpcTarget(Path directory) {
        super(FlareLockGrpc.getServiceDescriptor(), directory);
    }

    @Override
    List<Message> samples(MethodDescriptor<?, ?> method) {
        return method == FlareLockGrpc.getAcquireMethod()
                ? SampleRequests.of(method, Map.of("ttl_ms", 1_000))
                : super.samples(method);
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests) {
        checkedCall(
                method,
                method == FlareLockGrpc.getAcquireMethod()
                        ? List.of(withShortWait(requests.getFirst()))
                        : requests);
        checkServing();
    }

    /** An earlier input may hold the lock, so a long wait would not be a hang. */
    private static byte[] withShortWait(byte[] request) {
        try {
            return AcquireLockRequest.parseFrom(request).toBuilder()
                    .setTimeoutMs(5)
                    .build()
                    .toByteArray();
        } catch (InvalidProtocolBufferException malformed) {
            return request;
        }
    }
}

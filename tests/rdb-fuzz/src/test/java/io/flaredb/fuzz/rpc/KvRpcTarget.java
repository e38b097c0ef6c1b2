package io.flaredb.fuzz.rpc;

import com.google.protobuf.InvalidProtocolBufferException;
import io.flaredb.proto.kv.BatchCommandsResponse;
import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.CommandError;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.nio.file.Path;
import java.util.List;

/** Fuzzes the key-value service, {@code kvrpc.proto}. */
public final class KvRpcTarget extends StoreRpcTarget {
    public KvRpcTarget(Path directory) {
        super(FlareKvGrpc.getServiceDescriptor(), directory);
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests)
            throws InvalidProtocolBufferException {
        List<byte[]> responses = checkedCall(method, requests);
        if (method == FlareKvGrpc.getBatchCommandsMethod()) {
            for (byte[] batch : responses) {
                for (BatchResponse response :
                        BatchCommandsResponse.parseFrom(batch).getResponsesList()) {
                    CommandError error = response.getError();
                    if (error.getCode() == Status.Code.UNIMPLEMENTED.value()) {
                        continue; // the documented result of a command from a newer client
                    }
                    checkStatus(
                            method,
                            Status.fromCodeValue(error.getCode())
                                    .withDescription(error.getMessage()));
                }
            }
        }
        checkServing();
    }
}

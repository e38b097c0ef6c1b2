package io.flaredb.fuzz.rpc;

import com.google.protobuf.DynamicMessage;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.proto.kv.BatchCommandsResponse;
import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.CommandError;
import io.flaredb.proto.kv.ExtensionRequest;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.FlareKvInternalGrpc;
import io.flaredb.rpc.bytes.ByteStrings;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Fuzzes the key-value services, {@code kvrpc.proto} and {@code kvinternal.proto}. */
public final class KvRpcTarget extends StoreRpcTarget {
    public KvRpcTarget(Path directory) {
        super(
                List.of(
                        FlareKvGrpc.getServiceDescriptor(),
                        FlareKvInternalGrpc.getServiceDescriptor()),
                directory);
    }

    /** Adds one of each request that an etcd port sends to the leader of its key space. */
    @Override
    List<Message> samples(MethodDescriptor<?, ?> method) {
        List<Message> samples = new ArrayList<>(super.samples(method));
        if (method == FlareKvInternalGrpc.getExtensionScanMethod()
                || method == FlareKvInternalGrpc.getExtensionWriteMethod()) {
            var request =
                    ExtensionRequest.newBuilder()
                            .mergeFrom(samples.getFirst())
                            .clearRequestId()
                            .setKey(ByteStrings.toProto(EtcdServer.namespaceOf("a").prefix()));
            for (var field : KeySpaceRequest.getDescriptor().getOneofs().getFirst().getFields()) {
                Object sample = SampleRequests.samples(field, EtcdRpcTarget.VALUES).getFirst();
                samples.add(
                        request.setPayload(
                                        DynamicMessage.newBuilder(field.getContainingType())
                                                .setField(field, sample)
                                                .build()
                                                .toByteString())
                                .build());
            }
        }
        return samples;
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests)
            throws InvalidProtocolBufferException {
        List<byte[]> responses = checkedCall(method, requests);
        if (method == FlareKvInternalGrpc.getBatchCommandsMethod()) {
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

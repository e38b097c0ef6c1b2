package io.flaredb.fuzz.rpc;

import io.flaredb.proto.recovery.StoreCheckpointGrpc;
import io.grpc.MethodDescriptor;
import java.nio.file.Path;
import java.util.List;

/** Fuzzes the StoreCheckpoint service in {@code recoverypb.proto}. */
public final class StoreCheckpointRpcTarget extends StoreRpcTarget {
    public StoreCheckpointRpcTarget(Path directory) {
        super(StoreCheckpointGrpc.getServiceDescriptor(), directory);
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests) {
        checkedCall(method, requests);
        checkServing();
    }
}

package io.flaredb.fuzz.rpc;

import io.flaredb.proto.region.FlareStoreGrpc;
import io.grpc.MethodDescriptor;
import java.nio.file.Path;
import java.util.List;

/** Fuzzes the store administration service in {@code regionpb.proto}. */
public final class StoreAdminRpcTarget extends StoreRpcTarget {
    public StoreAdminRpcTarget(Path directory) {
        super(FlareStoreGrpc.getServiceDescriptor(), directory);
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests) {
        checkedCall(method, requests);
        checkServing();
    }
}

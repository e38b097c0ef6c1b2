package io.flaredb.fuzz.rpc;

import io.flaredb.proto.auth.PolicyDistributionGrpc;
import io.grpc.MethodDescriptor;
import java.nio.file.Path;
import java.util.List;

/** Fuzzes the PolicyDistribution service in {@code authpb.proto}. */
public final class PolicyDistributionRpcTarget extends StoreRpcTarget {
    public PolicyDistributionRpcTarget(Path directory) {
        super(PolicyDistributionGrpc.getServiceDescriptor(), directory);
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests) {
        checkedCall(method, requests);
        checkServing();
    }
}

package io.flaredb.fuzz.rpc;

import io.flaredb.proto.region.FlareRegionGrpc;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/** Fuzzes the region administration service, {@code regionpb.proto}. */
public final class RegionRpcTarget extends StoreRpcTarget {
    /** GetHash waits until its deadline if the check is unknown. */
    private static final Duration GET_HASH_TIMEOUT = Duration.ofMillis(20);

    public RegionRpcTarget(Path directory) {
        super(FlareRegionGrpc.getServiceDescriptor(), directory);
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests) {
        if (method == FlareRegionGrpc.getGetHashMethod()) {
            Status status =
                    client().call(method, requests, GET_HASH_TIMEOUT, responses -> true).status();
            if (status.getCode() != Status.Code.DEADLINE_EXCEEDED
                    && status.getCode() != Status.Code.CANCELLED) {
                checkStatus(method, status);
            }
        } else {
            checkedCall(method, requests);
        }
        checkServing(); // no request may remove the only replica of a region
    }
}

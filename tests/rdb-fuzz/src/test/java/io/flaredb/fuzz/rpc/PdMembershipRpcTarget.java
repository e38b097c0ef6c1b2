package io.flaredb.fuzz.rpc;

import com.google.protobuf.Message;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.proto.pd.PdMembershipGrpc;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.grpc.MethodDescriptor;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Fuzzes the PdMembership service in {@code pdpb.proto}, on the only member of a cluster. */
public final class PdMembershipRpcTarget extends RpcTarget {
    private @Nullable PlacementDriverServer pd;

    public PdMembershipRpcTarget(Path directory) {
        super(PdMembershipGrpc.getServiceDescriptor(), directory);
    }

    @Override
    HostAndPort start(Path dataDirectory) {
        pd = startPlacementDriver(dataDirectory);
        return pd.address();
    }

    @Override
    void stop() {
        Objects.requireNonNull(pd).close();
    }

    @Override
    List<Message> samples(MethodDescriptor<?, ?> method) {
        return SampleRequests.of(
                method, Map.of("cluster_id", CLUSTER_ID, "address", "127.0.0.1:1"));
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests) {
        checkedCall(method, requests);
        PlacementDriverGrpc.newBlockingStub(client().channel())
                .withDeadlineAfter(TIMEOUT)
                .getTso(GetTsoRequest.newBuilder().setCount(1).build());
    }
}

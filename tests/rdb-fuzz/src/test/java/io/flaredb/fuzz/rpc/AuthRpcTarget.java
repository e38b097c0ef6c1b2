package io.flaredb.fuzz.rpc;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.proto.auth.AuthGrpc;
import io.flaredb.proto.auth.GetPolicyRequest;
import io.grpc.MethodDescriptor;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Fuzzes the Auth service in {@code authpb.proto}, on the only member of a cluster. */
public final class AuthRpcTarget extends RpcTarget {
    private @Nullable PlacementDriverServer pd;

    public AuthRpcTarget(Path directory) {
        super(AuthGrpc.getServiceDescriptor(), directory);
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
                method,
                Map.of(
                        "cluster_id",
                        CLUSTER_ID,
                        "request_id",
                        0L,
                        "user",
                        "root",
                        "role",
                        "app",
                        "token_id",
                        "t1",
                        "sha256",
                        ByteString.copyFrom(new byte[32])));
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests) {
        checkedCall(method, requests);
        AuthGrpc.newBlockingStub(client().channel())
                .withDeadlineAfter(TIMEOUT)
                .getPolicy(GetPolicyRequest.getDefaultInstance());
    }
}

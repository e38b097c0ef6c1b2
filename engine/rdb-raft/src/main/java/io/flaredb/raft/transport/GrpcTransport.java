package io.flaredb.raft.transport;

import io.flaredb.shaded.jraft.rpc.RaftRpcFactory;
import io.flaredb.shaded.jraft.rpc.RpcClient;
import io.flaredb.shaded.jraft.rpc.RpcServer;
import io.flaredb.shaded.jraft.util.Endpoint;
import io.flaredb.shaded.jraft.util.SPI;
import org.jspecify.annotations.Nullable;

/** Replaces JRaft's RPC transport with gRPC. JRaft loads this factory as a service. */
@SPI(name = "flaredb", priority = 100)
public final class GrpcTransport implements RaftRpcFactory {
    @Override
    public void registerProtobufSerializer(String className, Object... args) {
        // No registry is needed: each frame carries its message type.
    }

    @Override
    public RpcClient createRpcClient(@Nullable ConfigHelper<RpcClient> helper) {
        return new GroupRpcClient();
    }

    @Override
    public RpcServer createRpcServer(Endpoint endpoint, @Nullable ConfigHelper<RpcServer> helper) {
        throw new UnsupportedOperationException(
                "Raft requests are served by the store's gRPC server");
    }
}

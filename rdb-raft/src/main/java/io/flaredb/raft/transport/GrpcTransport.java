package io.flaredb.raft.transport;

import io.flaredb.shaded.jraft.rpc.RaftRpcFactory;
import io.flaredb.shaded.jraft.rpc.RpcClient;
import io.flaredb.shaded.jraft.rpc.RpcServer;
import io.flaredb.shaded.jraft.util.Endpoint;
import io.flaredb.shaded.jraft.util.SPI;
import org.jspecify.annotations.Nullable;

/** Takes the place of the library's own transport; found by it as a service, before its own. */
@SPI(name = "flaredb", priority = 100)
public final class GrpcTransport implements RaftRpcFactory {
    @Override
    public void registerProtobufSerializer(String className, Object... args) {
        // Frames say what they hold.
    }

    @Override
    public RpcClient createRpcClient(@Nullable ConfigHelper<RpcClient> helper) {
        return new GroupClient();
    }

    @Override
    public RpcServer createRpcServer(Endpoint endpoint, @Nullable ConfigHelper<RpcServer> helper) {
        throw new UnsupportedOperationException("groups are served by their store's gRPC server");
    }
}

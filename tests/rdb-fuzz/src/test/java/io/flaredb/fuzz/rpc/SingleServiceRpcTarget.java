package io.flaredb.fuzz.rpc;

import io.flaredb.net.HostAndPort;
import io.flaredb.rpc.RpcServer;
import io.grpc.InsecureServerCredentials;
import io.grpc.ServiceDescriptor;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Fuzzes a service that needs neither a store nor a placement driver. */
abstract class SingleServiceRpcTarget extends RpcTarget {
    private @Nullable RpcServer server;

    SingleServiceRpcTarget(ServiceDescriptor service, Path directory) {
        super(service, directory);
    }

    abstract void addService(RpcServer server);

    @Override
    final HostAndPort start(Path dataDirectory) {
        server = RpcServer.start(ANY_PORT, InsecureServerCredentials.create(), List.of(), TIMEOUT);
        addService(server);
        return server.address();
    }

    @Override
    final void stop() {
        Objects.requireNonNull(server).close();
    }
}

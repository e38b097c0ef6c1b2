package io.flaredb.fuzz.rpc;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.tunnel.CheckRouteRequest;
import io.flaredb.proto.tunnel.TunnelGrpc;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.rpc.tunnel.TunnelService;
import io.grpc.MethodDescriptor;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** Fuzzes the service in {@code tunnelpb.proto}. Its tunnels can lead only to the server itself. */
public final class TunnelRpcTarget extends SingleServiceRpcTarget {
    private static final HostAndPort ADVERTISED = HostAndPort.parse("node:1");

    public TunnelRpcTarget(Path directory) {
        super(TunnelGrpc.getServiceDescriptor(), directory);
    }

    @Override
    void addService(RpcServer server) {
        TunnelService.serve(server, new ServerAddress(server.address(), ADVERTISED));
    }

    @Override
    List<Message> samples(MethodDescriptor<?, ?> method) {
        return SampleRequests.of(
                method, Map.of("address", ADVERTISED.toString(), "data", ByteString.EMPTY));
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests) {
        checkedCall(method, requests);
        TunnelGrpc.newBlockingStub(client().channel())
                .withDeadlineAfter(TIMEOUT)
                .checkRoute(CheckRouteRequest.getDefaultInstance());
    }
}

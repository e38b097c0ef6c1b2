package io.flaredb.fuzz.rpc;

import com.google.protobuf.Message;
import io.flaredb.proto.node.PeerProbeGrpc;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.peer.PeerMonitor;
import io.grpc.MethodDescriptor;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** Fuzzes the PeerProbe service in {@code nodepb.proto}. */
public final class PeerProbeRpcTarget extends SingleServiceRpcTarget {
    private final PeerMonitor monitor =
            new PeerMonitor(ServerEnvironment.DEFAULT, ANY_PORT, () -> 1, List.of());

    public PeerProbeRpcTarget(Path directory) {
        super(PeerProbeGrpc.getServiceDescriptor(), directory);
    }

    @Override
    void addService(RpcServer server) {
        server.add(monitor.service());
    }

    @Override
    List<Message> samples(MethodDescriptor<?, ?> method) {
        return SampleRequests.of(method, Map.of());
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests) {
        checkedCall(method, requests);
    }
}

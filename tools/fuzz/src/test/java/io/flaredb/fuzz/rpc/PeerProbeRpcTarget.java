package io.flaredb.fuzz.rpc;

import com.google.protobuf.Message;
import io.flaredb.proto.node.PeerProbeGrpc;
import io.flaredb.rpc.HostAndPort;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.peer.PeerMonitor;
import io.grpc.InsecureServerCredentials;
import io.grpc.MethodDescriptor;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Fuzzes the PeerProbe service in {@code nodepb.proto}. */
public final class PeerProbeRpcTarget extends RpcTarget {
    private final PeerMonitor monitor =
            new PeerMonitor(ServerEnvironment.DEFAULT, ANY_PORT, () -> 1, List.of());
    private @Nullable RpcServer server;

    public PeerProbeRpcTarget(Path directory) {
        super(PeerProbeGrpc.getServiceDescriptor(), directory);
    }

    @Override
    HostAndPort start(Path dataDirectory) {
        server =
                RpcServer.start(
                        ANY_PORT,
                        InsecureServerCredentials.create(),
                        List.of(monitor.service()),
                        TIMEOUT);
        return server.address();
    }

    @Override
    void stop() {
        Objects.requireNonNull(server).close();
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

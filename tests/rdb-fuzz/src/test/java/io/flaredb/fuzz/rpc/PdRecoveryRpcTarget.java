package io.flaredb.fuzz.rpc;

import com.google.protobuf.Message;
import io.flaredb.fuzz.harness.Finding;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.proto.recovery.PdRecoveryGrpc;
import io.flaredb.proto.recovery.RebuildPdRequest;
import io.grpc.MethodDescriptor;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Fuzzes the PdRecovery service in {@code recoverypb.proto}, on a working placement driver. */
public final class PdRecoveryRpcTarget extends RpcTarget {
    private @Nullable PlacementDriverServer pd;

    public PdRecoveryRpcTarget(Path directory) {
        super(PdRecoveryGrpc.getServiceDescriptor(), directory);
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
        return List.of(
                RebuildPdRequest.newBuilder()
                        .addStoreAddresses("127.0.0.1:1")
                        .addLostStoreIds(2)
                        .setAbove(1)
                        .setConfirm(true)
                        .build());
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests) {
        checkedCall(method, requests);
        long memberId = Objects.requireNonNull(pd).node().memberId();
        if (memberId != 1) {
            throw new Finding("a working placement driver was replaced", "member " + memberId);
        }
    }
}

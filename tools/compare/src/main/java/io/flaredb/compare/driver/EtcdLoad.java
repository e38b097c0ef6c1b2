package io.flaredb.compare.driver;

import io.flaredb.bench.Target;
import io.flaredb.compare.etcd.proto.MaintenanceGrpc;
import io.flaredb.compare.etcd.proto.StatusRequest;
import io.flaredb.compare.etcd.proto.StatusResponse;
import io.flaredb.compare.load.ClientFactory;
import io.flaredb.compare.load.LoadClient;
import io.flaredb.compare.load.Scenario;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** The client process for the etcd API, of etcd or of FlareDB. */
final class EtcdLoad implements ClientFactory {
    private static final long STATUS_SECONDS = 5;

    private final NodeRotation nodes;
    private final boolean isVersion34;

    private EtcdLoad(List<String> addresses) throws TimeoutException {
        nodes = NodeRotation.fromLeader(addresses, EtcdLoad::isLeader);
        isVersion34 =
                addresses.stream().anyMatch(each -> status(each).getVersion().startsWith("3.4."));
    }

    public static void main(String[] arguments) {
        LoadClient.main(arguments, EtcdLoad::new);
    }

    @Override
    public Target open(boolean pipelined) {
        return new EtcdTarget(nodes.next(pipelined), isVersion34, null);
    }

    @Override
    public Target openWithDeadline() {
        return new EtcdTarget(nodes.next(true), isVersion34, Scenario.DEADLINE);
    }

    private static boolean isLeader(String address) {
        StatusResponse status = status(address);
        return status.getLeader() != 0 && status.getLeader() == status.getHeader().getMemberId();
    }

    private static StatusResponse status(String address) {
        ManagedChannel channel = NettyChannelBuilder.forTarget(address).usePlaintext().build();
        try {
            return MaintenanceGrpc.newBlockingStub(channel)
                    .withDeadlineAfter(STATUS_SECONDS, TimeUnit.SECONDS)
                    .status(StatusRequest.getDefaultInstance());
        } catch (StatusRuntimeException notReady) {
            return StatusResponse.getDefaultInstance();
        } finally {
            channel.shutdownNow();
        }
    }
}

package io.flaredb.compare.driver;

import io.flaredb.compare.etcd.proto.MaintenanceGrpc;
import io.flaredb.compare.etcd.proto.StatusRequest;
import io.flaredb.compare.etcd.proto.StatusResponse;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;

/** Finds the leader of an etcd cluster, waiting for the cluster to start if necessary. */
final class EtcdLeader {
    private static final long TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(90);
    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(200);
    private static final long CALL_SECONDS = 5;

    private EtcdLeader() {}

    static String among(List<String> addresses) throws TimeoutException {
        long deadlineNanos = System.nanoTime() + TIMEOUT_NANOS;
        while (System.nanoTime() - deadlineNanos < 0) {
            Optional<String> leader = addresses.stream().filter(EtcdLeader::isLeader).findFirst();
            if (leader.isPresent()) {
                return leader.get();
            }
            LockSupport.parkNanos(RETRY_NANOS);
        }
        throw new TimeoutException("timed out waiting for an etcd leader among " + addresses);
    }

    private static boolean isLeader(String address) {
        ManagedChannel channel = NettyChannelBuilder.forTarget(address).usePlaintext().build();
        try {
            StatusResponse status =
                    MaintenanceGrpc.newBlockingStub(channel)
                            .withDeadlineAfter(CALL_SECONDS, TimeUnit.SECONDS)
                            .status(StatusRequest.getDefaultInstance());
            return status.getLeader() != 0
                    && status.getLeader() == status.getHeader().getMemberId();
        } catch (StatusRuntimeException notReady) {
            return false;
        } finally {
            channel.shutdownNow();
        }
    }
}

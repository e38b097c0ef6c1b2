package io.flaredb.it.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.etcd.proto.MaintenanceGrpc;
import io.flaredb.etcd.proto.StatusRequest;
import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.testlog.PortAllocator;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** A process that serves an empty etcd key space: FlareDB, or etcd itself. */
record EtcdEndpoint(FlareProcess process, String address, ManagedChannel channel)
        implements AutoCloseable {
    static EtcdEndpoint flaredb(Path directory) {
        return flaredb(directory, "127.0.0.1:0");
    }

    static EtcdEndpoint flaredb(Path directory, String pdAddress) {
        String address = PortAllocator.address();
        return of(
                FlareProcess.flaredb(
                        "dev",
                        "--data-dir=" + directory.resolve("flaredb"),
                        "--pd-addr=" + pdAddress,
                        "--addr=127.0.0.1:0",
                        "--etcd-addr=" + address),
                address);
    }

    static EtcdEndpoint etcd(Path directory) {
        String address = PortAllocator.address();
        return of(
                FlareProcess.start(
                        List.of(
                                Prerequisites.program("etcd"),
                                "--data-dir=" + directory.resolve("etcd"),
                                "--listen-client-urls=http://" + address,
                                "--advertise-client-urls=http://" + address,
                                "--listen-peer-urls=http://" + PortAllocator.address()),
                        Map.of()),
                address);
    }

    private static EtcdEndpoint of(FlareProcess process, String address) {
        return new EtcdEndpoint(
                process,
                address,
                Grpc.newChannelBuilder(address, InsecureChannelCredentials.create()).build());
    }

    /** Waits until the server responds, and returns the etcd version that it reports. */
    @CanIgnoreReturnValue
    String awaitVersion() {
        return await().atMost(FlareProcess.DEADLINE)
                .failFast(() -> assertThat(process.isAlive()).as("%s", process).isTrue())
                .ignoreExceptionsInstanceOf(StatusRuntimeException.class)
                .until(
                        () -> {
                            channel.resetConnectBackoff();
                            return MaintenanceGrpc.newBlockingStub(channel)
                                    .status(StatusRequest.getDefaultInstance());
                        },
                        status -> status.getLeader() != 0)
                .getVersion();
    }

    @Override
    public void close() {
        channel.shutdownNow();
        process.close();
    }
}

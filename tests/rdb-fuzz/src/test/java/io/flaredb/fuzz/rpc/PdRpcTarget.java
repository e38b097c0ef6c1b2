package io.flaredb.fuzz.rpc;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.proto.pd.BootstrapRequest;
import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.proto.pd.ListStoresRequest;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.ScanRegionsRequest;
import io.flaredb.rpc.version.ClusterVersion;
import io.grpc.MethodDescriptor;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Fuzzes the placement driver's service, {@code pdpb.proto}. No store runs, so no process connects
 * to the addresses that the fuzzer registers.
 */
public final class PdRpcTarget extends RpcTarget {
    private static final ByteString STORE_UUID = ByteString.copyFromUtf8("0123456789abcdef");

    private @Nullable PlacementDriverServer pd;
    private @Nullable Path dataDirectory;
    private int starts;

    public PdRpcTarget(Path directory) {
        super(PlacementDriverGrpc.getServiceDescriptor(), directory);
    }

    /** Registers one store. Every other placement driver is also bootstrapped. */
    @Override
    HostAndPort start(Path newDirectory) {
        dataDirectory = newDirectory;
        pd = startPlacementDriver(newDirectory);
        try (RawRpcClient setup = new RawRpcClient(pd.address())) {
            var stub =
                    PlacementDriverGrpc.newBlockingStub(setup.channel()).withDeadlineAfter(TIMEOUT);
            long storeId =
                    stub.registerStore(
                                    RegisterStoreRequest.newBuilder()
                                            .setVersion(ClusterVersion.LOCAL)
                                            .setStoreUuid(STORE_UUID)
                                            .setAddress("127.0.0.1:1")
                                            .setIncarnation(1)
                                            .build())
                            .getStoreId();
            if (starts++ % 2 == 0) {
                stub.bootstrap(
                        BootstrapRequest.newBuilder()
                                .setClusterId(CLUSTER_ID)
                                .setStoreId(storeId)
                                .setReplicas(1)
                                .setIncarnation(1)
                                .addSplitKeys(ByteString.copyFromUtf8("k"))
                                .build());
            }
        }
        return pd.address();
    }

    /** Also checks that the placement driver can restart with the state that the inputs left. */
    @Override
    void stop() {
        Objects.requireNonNull(pd).close();
        startPlacementDriver(Objects.requireNonNull(dataDirectory)).close();
    }

    @Override
    List<Message> samples(MethodDescriptor<?, ?> method) {
        List<Message> samples =
                new ArrayList<>(
                        SampleRequests.of(
                                method,
                                Map.of("cluster_id", CLUSTER_ID, "store_uuid", STORE_UUID)));
        // These values describe the first region after bootstrap, and a store that is not
        // registered.
        samples.addAll(
                SampleRequests.of(
                        method,
                        Map.of(
                                "cluster_id",
                                CLUSTER_ID,
                                "start_key",
                                ByteString.EMPTY,
                                "end_key",
                                ByteString.copyFromUtf8("k"),
                                "store_uuid",
                                STORE_UUID.substring(1).concat(STORE_UUID.substring(0, 1)),
                                "address",
                                "127.0.0.1:2")));
        return samples.stream().distinct().toList();
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests) {
        var stub =
                PlacementDriverGrpc.newBlockingStub(client().channel()).withDeadlineAfter(TIMEOUT);
        // A recovery queries the registered stores, whose addresses the fuzzer may have chosen.
        if (!method.getFullMethodName().endsWith("/RecoverRegions")
                || hasOnlyLoopbackStores(stub)) {
            checkedCall(method, requests);
        }
        stub = stub.withDeadlineAfter(TIMEOUT);
        stub.getTso(GetTsoRequest.newBuilder().setCount(1).build());
        stub.listStores(ListStoresRequest.newBuilder().setClusterId(CLUSTER_ID).build());
        stub.scanRegions(
                ScanRegionsRequest.newBuilder().setClusterId(CLUSTER_ID).setLimit(100).build());
    }

    private static boolean hasOnlyLoopbackStores(
            PlacementDriverGrpc.PlacementDriverBlockingStub stub) {
        var page = stub.listStores(ListStoresRequest.newBuilder().setClusterId(CLUSTER_ID).build());
        return page.getNextStoreId() == 0
                && page.getStoresList().stream()
                        .allMatch(store -> store.getStore().getAddress().startsWith("127.0.0.1:"));
    }
}

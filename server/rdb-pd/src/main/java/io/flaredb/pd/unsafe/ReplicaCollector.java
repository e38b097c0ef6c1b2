package io.flaredb.pd.unsafe;

import io.flaredb.net.HostAndPort;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.region.FlareStoreGrpc;
import io.flaredb.proto.region.GetReplicaStatesRequest;
import io.flaredb.proto.region.ReplicaState;
import io.flaredb.rpc.RpcChannel;
import io.grpc.ChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Queries stores for the Raft state of their replicas. Thread-safe. */
final class ReplicaCollector {
    private static final Logger LOG = LoggerFactory.getLogger(ReplicaCollector.class);
    private static final long TIMEOUT_SECONDS = 3;
    private static final int MAX_CONCURRENT_QUERIES = 64;

    private final long clusterId;
    private final ChannelCredentials credentials;

    ReplicaCollector(long clusterId, ChannelCredentials credentials) {
        this.clusterId = clusterId;
        this.credentials = credentials;
    }

    /** Returns the replicas by store ID. A store that does not respond has no entry. Blocks. */
    Map<Long, List<ReplicaState>> collect(Collection<StoreRecord> stores) {
        Map<Long, List<ReplicaState>> reports = new ConcurrentHashMap<>();
        try (ExecutorService queries =
                Executors.newFixedThreadPool(
                        MAX_CONCURRENT_QUERIES,
                        Thread.ofVirtual().name("replica-query").factory())) {
            for (StoreRecord store : stores) {
                if (!store.address().isEmpty()) {
                    queries.execute(() ->
                            query(store).ifPresent(replicas -> reports.put(store.id(), replicas)));
                }
            }
        }
        return reports;
    }

    private Optional<List<ReplicaState>> query(StoreRecord store) {
        ManagedChannel channel =
                RpcChannel.to(HostAndPort.parse(store.address()), credentials).build();
        try {
            return Optional.of(
                    FlareStoreGrpc.newBlockingStub(channel)
                            .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS)
                            .getReplicaStates(
                                    GetReplicaStatesRequest.newBuilder()
                                            .setClusterId(clusterId)
                                            .setStoreId(store.id())
                                            .build())
                            .getReplicasList());
        } catch (StatusRuntimeException e) {
            LOG.debug("store {} did not report its replicas", Long.toUnsignedString(store.id()), e);
            return Optional.empty();
        } finally {
            channel.shutdownNow();
        }
    }
}

package io.flaredb.server;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.BootstrapRequest;
import io.flaredb.proto.pd.BootstrapResponse;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.RegisterStoreResponse;
import io.flaredb.rpc.UuidBytes;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.server.checkpoint.PolicyFile;
import io.flaredb.server.placement.PdClient;
import io.flaredb.server.placement.PdException;
import io.flaredb.server.placement.ServiceDirectory;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.StoreIdentity;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Joins a store to a cluster: it registers the store and bootstraps a new one. It holds the store's
 * identity. Thread-safe, except that the caller must serialize the calls of {@link #join}.
 */
final class StoreJoiner {
    private static final Logger log = LoggerFactory.getLogger(StoreJoiner.class);

    private final StorageEngine engine;
    private final StoreOptions options;
    private final ClusterVersion clusterVersion;
    private final PolicyFile policy;
    private final ServiceDirectory services;

    /**
     * Identifies this process to the placement driver, which rejects requests for this store from
     * any other sender, including a process that uses a copy of the data directory.
     */
    private final long incarnation;

    private volatile StoreIdentity identity;
    private volatile StoreIdentity assignedIdentity; // has the IDs from the first registration on

    StoreJoiner(
            StorageEngine engine,
            StoreOptions options,
            StoreIdentity stored,
            ClusterVersion clusterVersion,
            PolicyFile policy,
            ServiceDirectory services) {
        this.engine = engine;
        this.options = options;
        this.clusterVersion = clusterVersion;
        this.policy = policy;
        this.services = services;
        this.identity = stored;
        this.assignedIdentity = stored;
        this.incarnation = options.environment().scheduler().random().nextLong(1, Long.MAX_VALUE);
    }

    /**
     * Returns 0 if the store has joined, or else the number of stores that bootstrap still needs.
     */
    int join(PdClient pd, String address) {
        // A disk may have been mounted over the directory since the last attempt.
        engine.checkDirectoryNotReplaced();
        StoreIdentity stored = identity;
        RegisterStoreResponse registered = pd.register(registration(address));
        StoreIdentity joined =
                new StoreIdentity(
                        ProcessRole.STORE,
                        stored.uuid(),
                        registered.getClusterId(),
                        registered.getStoreId());
        assignedIdentity = joined;
        int version = registered.getClusterVersion(); // 0: a rebuilt PD has not determined it yet
        if (version != 0 && version < ClusterVersion.OLDEST) {
            throw PdException.upgradePending(
                    "the cluster version is %d, and this release serves from version %d; stop all nodes of the older release, and start them with this one"
                            .formatted(version, ClusterVersion.OLDEST));
        }
        clusterVersion.raiseTo(version);
        if (!joined.equals(stored)) {
            if (stored.storeId() != 0) { // under another ID, the store would delete its replicas
                throw PdException.rejected(
                        "the placement driver registered store %s of cluster %s as store %s of cluster %s; check that it is this cluster's placement driver"
                                .formatted(
                                        Long.toUnsignedString(stored.storeId()),
                                        Long.toUnsignedString(stored.clusterId()),
                                        Long.toUnsignedString(joined.storeId()),
                                        Long.toUnsignedString(joined.clusterId())));
            }
            BootstrapResponse bootstrap = pd.bootstrap(bootstrapRequest(joined));
            if (!bootstrap.getBootstrapped()) {
                return Math.max(1, bootstrap.getMissingStores());
            }
            for (Region region : bootstrap.getRegionsList()) {
                // After a split, a replica must start from a snapshot; see ReplicaReconciler.
                if (region.getEpoch().getVersion() <= 1) {
                    engine.putRegion(new RegionId(region.getId()), region.toByteArray());
                }
            }
            // A node has no replica count of its own to compare with.
            if (bootstrap.getRegionsCount() == 0 && !options.pdCandidate()) {
                warnIfUnderReplicated(pd, joined);
            }
            engine.writeIdentity(joined); // last, so that an interrupted join is retried
            identity = joined;
        }
        policy.update(joined.clusterId(), registered.getPolicy());
        services.load(joined.storeId(), () -> pd.stores(joined.clusterId()));
        return 0;
    }

    RegisterStoreRequest registration(String address) {
        StoreIdentity stored = identity;
        return RegisterStoreRequest.newBuilder()
                .setStoreUuid(ByteString.copyFrom(UuidBytes.encode(stored.uuid())))
                .setClusterId(stored.clusterId())
                .setStoreId(stored.storeId())
                .setAddress(address)
                .setLogPosition(engine.raftLogs().durablePosition())
                .setAllowDataLoss(options.allowDataLoss())
                .putAllLabels(options.labels())
                .setPdCandidate(options.pdCandidate())
                .setVersion(ClusterVersion.LOCAL)
                .setNoReplace(!options.allowReplacement())
                .setIncarnation(incarnation)
                .build();
    }

    private BootstrapRequest bootstrapRequest(StoreIdentity joined) {
        BootstrapRequest.Builder request =
                BootstrapRequest.newBuilder()
                        .setClusterId(joined.clusterId())
                        .setStoreId(joined.storeId())
                        .setIncarnation(incarnation)
                        .setReplicas(options.initialRegions().replicas());
        for (Bytes key : options.initialRegions().splitKeys()) {
            request.addSplitKeys(ByteStrings.toProto(key));
        }
        return request.build();
    }

    /** Warns if the first store bootstrapped the cluster with a lower replica count. */
    private void warnIfUnderReplicated(PdClient pd, StoreIdentity joined) {
        int requested = options.initialRegions().replicas();
        int actual =
                pd.region(joined.clusterId(), Bytes.EMPTY)
                        .map(Region::getPeersCount)
                        .orElse(requested);
        if (actual < requested) {
            log.warn(
                    "the cluster was bootstrapped with {} replicas per region instead"
                            + " of {}; raise the number with config set replicas",
                    actual,
                    requested);
        }
    }

    StoreIdentity identity() {
        return identity;
    }

    StoreIdentity assignedIdentity() {
        return assignedIdentity;
    }

    long incarnation() {
        return incarnation;
    }
}

package io.flaredb.server;

import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.RaftTiming;
import io.flaredb.raft.group.RaftHost;
import io.flaredb.server.heartbeat.HeartbeatScheduler;
import io.flaredb.server.heartbeat.HeartbeatTask;
import io.flaredb.server.placement.GrpcStoreAdminClient;
import io.flaredb.server.placement.PdClient;
import io.flaredb.server.placement.StoreAddressCache;
import io.flaredb.server.region.ConfChangeCoordinator;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.StoreIdentity;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** What a store has once it is a member of a cluster: its replicas, and whom it talks to. */
record StoreRuntime(
        RaftHost host,
        PeerRegistry regions,
        ConfChangeCoordinator confChanges,
        HeartbeatScheduler heartbeats,
        HeartbeatTask heartbeatTask) {
    private static final Logger log = LoggerFactory.getLogger(StoreRuntime.class);

    /**
     * Nothing runs yet.
     *
     * @param address as registered
     */
    static StoreRuntime of(
            String address,
            StorageEngine engine,
            StoreIdentity self,
            PdClient placement,
            StoreOptions options,
            Consumer<Throwable> onFatal) {
        StoreAddressCache directory = new StoreAddressCache();
        directory.update(placement.stores(self.clusterId()));
        RaftHost host =
                RaftHost.open(
                        engine,
                        new RaftOptions(
                                self.clusterId(),
                                self.storeId(),
                                RaftTiming.of(options.electionTimeout()),
                                options.snapshotCount()),
                        directory,
                        options.environment().channelCredentials(),
                        onFatal);
        HeartbeatScheduler heartbeats = new HeartbeatScheduler(options.heartbeatInterval());
        ConfChangeCoordinator changes =
                new ConfChangeCoordinator(
                        new GrpcStoreAdminClient(
                                directory,
                                options.environment().channelCredentials(),
                                () -> directory.update(placement.stores(self.clusterId())),
                                self.clusterId(),
                                region ->
                                        engine.approximateSizesBytes(
                                                        List.of(RegionPeer.rangeOf(region)))[0]),
                        () -> placement.allocatePeerId(self.clusterId()),
                        options.electionTimeout());
        PeerRegistry regions =
                new PeerRegistry(
                        engine,
                        self.storeId(),
                        host,
                        options.environment().clock(),
                        region -> changed(region, changes, heartbeats),
                        onFatal);
        HeartbeatTask report =
                new HeartbeatTask(
                        self,
                        address,
                        engine,
                        placement,
                        directory,
                        regions,
                        changes,
                        options.sessionTtl(),
                        options.environment().clock(),
                        onFatal);
        return new StoreRuntime(host, regions, changes, heartbeats, report);
    }

    /** Leader or members of a region are others now. */
    private static void changed(
            RegionPeer region, ConfChangeCoordinator changes, HeartbeatScheduler heartbeats) {
        if (region.isLeader()) {
            Thread.ofVirtual()
                    .name("new-leader")
                    .start(() -> {
                        ConfChangeCoordinator.syncDescriptor(region);
                        changes.transferToPreferredLeader(region);
                    });
        }
        heartbeats.trigger();
    }

    /** Starts the replicas and the heartbeats. */
    void start() {
        regions.startAll();
        heartbeats.start(heartbeatTask);
    }

    /** Hands leadership to other stores where there are any, for so long at most. */
    void transferAllLeadership(Duration limit) {
        List<CompletableFuture<?>> handedOver =
                regions.all().stream()
                        .filter(region ->
                                region.isLeader() && region.descriptor().getPeersCount() > 1)
                        .<CompletableFuture<?>>map(region ->
                                CompletableFuture.runAsync(
                                        () -> confChanges.transferLeaderToAnyPeer(region),
                                        work -> Thread.ofVirtual().name("hand-over").start(work)))
                        .toList();
        try {
            CompletableFuture.allOf(handedOver.toArray(CompletableFuture[]::new))
                    .get(limit.toMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException | TimeoutException e) {
            log.info("leadership is not handed over everywhere: {}", e.toString());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Stops the replicas. */
    void close() {
        regions.close();
        host.close();
    }
}

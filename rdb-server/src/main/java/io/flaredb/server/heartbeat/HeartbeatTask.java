package io.flaredb.server.heartbeat;

import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionHeartbeatResponse;
import io.flaredb.proto.pd.ReplacePeer;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.StoreStats;
import io.flaredb.raft.GroupState;
import io.flaredb.rpc.TimeSource;
import io.flaredb.server.placement.PdClient;
import io.flaredb.server.placement.PdException;
import io.flaredb.server.placement.StoreAddressCache;
import io.flaredb.server.region.ConfChangeCoordinator;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageStats;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.StoreIdentity;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One heartbeat: tells the placement driver how the store and the regions it leads are, takes in
 * what has changed elsewhere, and carries out what the placement driver asks for. Heartbeat thread
 * only.
 */
public final class HeartbeatTask implements Runnable {
    private static final Logger log = LoggerFactory.getLogger(HeartbeatTask.class);

    /** Heartbeats without a leader after which a replica asks whether it is still a member. */
    private static final int LONELY_BEATS = 5;

    /** Of a store that is silent for 10 s others may take the place. */
    private static final long SILENT_NANOS = TimeUnit.SECONDS.toNanos(2);

    /** Not with each heartbeat: what was written is taken to RocksDB first. */
    private static final long LOOKING_AFTER_NANOS = TimeUnit.SECONDS.toNanos(10);

    private final TimeSource clock;
    private final StoreIdentity self;
    private final String address;
    private final StorageEngine engine;
    private final PdClient placement;
    private final StoreAddressCache directory;
    private final PeerRegistry regions;
    private final ConfChangeCoordinator changes;
    private final DiskStallDetector disk;
    private final Duration rememberFor;
    private final Consumer<Throwable> onFatal;
    private final Map<RegionId, Integer> lonely = new HashMap<>();
    private final Map<RegionId, Lead> leads = new HashMap<>(); // of who looks after the records
    private final Set<RegionId> refused = new HashSet<>();
    private final AtomicBoolean lookingAfter = new AtomicBoolean();
    private long toldNanos; // when the placement driver last heard of the store
    private long lookedAfterNanos;
    private volatile Map<RegionId, Long> sizes = Map.of(); // in bytes, as they were last

    /** The last term in which this store was seen to lead a region, and since when. */
    private record Lead(long term, long nanos) {}

    /**
     * @param address as registered
     * @param onFatal told when another store has taken the place of this one, or another folder
     *     that of its data
     */
    public HeartbeatTask(
            StoreIdentity self,
            String address,
            StorageEngine engine,
            PdClient placement,
            StoreAddressCache directory,
            PeerRegistry regions,
            ConfChangeCoordinator changes,
            Duration rememberFor,
            TimeSource clock,
            Consumer<Throwable> onFatal) {
        this.clock = clock;
        this.lookedAfterNanos = clock.nanoTime() - LOOKING_AFTER_NANOS;
        this.self = self;
        this.address = address;
        this.engine = engine;
        this.placement = placement;
        this.directory = directory;
        this.regions = regions;
        this.changes = changes;
        this.disk = new DiskStallDetector(engine, regions, changes);
        this.rememberFor = rememberFor;
        this.onFatal = onFatal;
    }

    @Override
    public void run() {
        try {
            engine.checkFolder();
        } catch (DataCorruptionException e) {
            onFatal.accept(e);
            throw e;
        }
        disk.check();
        lookAfterRecords();
        // Not for a file or two: who has missed what they hold would need a copy of the region.
        if (engine.replicas().isOnReserve() && engine.replicas().hasLogsToCut()) {
            regions.compactLogs();
        }
        tellOfStore();
        directory.update(placement.stores(self.clusterId()));
        for (RegionPeer region : regions.all()) {
            if (clock.nanoTime() - toldNanos >= SILENT_NANOS) {
                tellOfStore(); // who leads thousands of new regions needs a while for them
            }
            GroupState state = region.state();
            if (state.role() == GroupState.Role.LEADER) {
                report(region, state.term());
            }
            if (state.leader() != null) {
                lonely.remove(region.id());
            } else if (lonely.merge(region.id(), 1, Integer::sum) >= LONELY_BEATS) {
                lonely.remove(region.id());
                learnMembers(region);
            }
        }
    }

    /** On a thread of its own: it has to wait where RocksDB does not keep up with writes. */
    private void lookAfterRecords() {
        boolean isDue =
                clock.nanoTime() - lookedAfterNanos
                                >= Math.min(LOOKING_AFTER_NANOS, rememberFor.toNanos())
                        || regions.all().stream()
                                .anyMatch(region ->
                                        region.isLeader() && !sizes.containsKey(region.id()));
        if (!isDue || !lookingAfter.compareAndSet(false, true)) {
            return;
        }
        lookedAfterNanos = clock.nanoTime();
        try {
            Thread.ofPlatform().daemon().name("region-records").start(this::lookAfterThemNow);
        } catch (OutOfMemoryError e) { // no thread: the next heartbeat tries again
            lookingAfter.set(false);
        }
    }

    private void lookAfterThemNow() {
        try {
            forgetIdleWrites();
            List<RegionPeer> led = regions.all().stream().filter(RegionPeer::isLeader).toList();
            Map<RegionId, Long> now = new HashMap<>();
            if (!led.isEmpty()) {
                long[] bytes =
                        engine.approximateSizesBytes(led.stream().map(RegionPeer::range).toList());
                for (int i = 0; i < bytes.length; i++) {
                    now.put(led.get(i).id(), bytes[i]);
                }
            }
            sizes = now;
        } catch (RuntimeException e) { // it is being closed, or has failed: others tell of that
            log.debug("records of regions are not looked after", e);
        } finally {
            lookingAfter.set(false);
        }
    }

    private void tellOfStore() {
        StorageStats stats = engine.stats();
        tellOf(
                StoreHeartbeatRequest.newBuilder()
                        .setClusterId(self.clusterId())
                        .setStoreId(self.storeId())
                        .setAddress(address)
                        .setStats(
                                StoreStats.newBuilder()
                                        .setCapacityBytes(stats.diskBytes())
                                        .setAvailableBytes(stats.freeDiskBytes())
                                        .setUsedBytes(stats.tableBytes())
                                        .setRegionCount(regions.all().size())
                                        .setLogPosition(engine.replicas().durableLogPosition())
                                        .setWritable(engine.replicas().notWritableReason() == null))
                        .build());
        toldNanos = clock.nanoTime();
    }

    /** A store that nobody can reach any more must not seem to serve. */
    private void tellOf(StoreHeartbeatRequest heartbeat) {
        try {
            checkIsWhole(placement.storeHeartbeat(heartbeat).getLogPosition());
        } catch (PdException e) {
            if (e.isAddressTaken()) {
                onFatal.accept(e);
            }
            throw e;
        }
    }

    /**
     * A machine that is put back to a moment ago, its memory too, runs on as if nothing had
     * happened.
     *
     * @param told how far this process has said that its log is durable
     */
    private void checkIsWhole(long told) {
        if (Long.compareUnsigned(engine.replicas().durableLogPosition(), told) < 0) {
            onFatal.accept(
                    PdException.rejected(
                            "store %s lacks what it has confirmed since it was started: the machine"
                                            .formatted(Long.toUnsignedString(self.storeId()))
                                    + " was put back to an earlier moment"));
        }
    }

    /**
     * What is remembered for repeats of writes must not grow for ever. Not before this store has
     * led a region for as long: its clock may be ahead of that of the leader before.
     */
    private void forgetIdleWrites() {
        long beforeMillis = clock.currentTimeMillis() - rememberFor.toMillis();
        for (RegionPeer region : regions.all()) {
            if (region.isLeader()
                    && hasLedFor(rememberFor, region)
                    && region.stateMachine().sessions().idleSinceMillis() < beforeMillis) {
                region.propose(new RaftCommand.ExpireSessions(beforeMillis))
                        .exceptionally(failure -> {
                            log.debug("region {} forgets later: {}", region.id(), failure);
                            return new ApplyResult.Done();
                        });
            }
        }
    }

    private boolean hasLedFor(Duration time, RegionPeer region) {
        long term = region.state().term();
        Lead now = new Lead(term, clock.nanoTime());
        Lead since =
                leads.merge(region.id(), now, (known, next) -> known.term == term ? known : next);
        return now.nanos - since.nanos >= time.toNanos();
    }

    private void report(RegionPeer region, long term) {
        ConfChangeCoordinator.syncDescriptor(region);
        RegionHeartbeatRequest request =
                RegionHeartbeatRequest.newBuilder()
                        .setClusterId(self.clusterId())
                        .setRegion(region.descriptor())
                        .setLeader(region.self())
                        .setTerm(term)
                        .setAppliedIndex(engine.appliedIndex(region.id()))
                        .setApproximateSizeBytes(sizes.getOrDefault(region.id(), 0L))
                        .build();
        RegionHeartbeatResponse answer;
        try {
            answer = placement.regionHeartbeat(request);
        } catch (PdException e) {
            if (!e.isRejection()) {
                throw e;
            }
            refused(region, request.getRegion(), e);
            return;
        }
        refused.remove(region.id());
        if (answer.hasReplace()) {
            replace(region, answer.getReplace());
        }
    }

    /**
     * The other regions are reported all the same. A peer that leads before anybody has described
     * it as a member says so under the epoch from before; that this is so it has forgotten if it
     * was started anew since.
     */
    private void refused(RegionPeer region, Region reported, PdException why) {
        if (refused.add(region.id())) {
            log.warn("region {} cannot be reported: {}", region.id(), why.getMessage());
        }
        Region known = known(region);
        if (known != null
                && known.getEpoch().equals(reported.getEpoch())
                && !known.equals(reported)) {
            region.assumeMembership(); // to be described under the next epoch
        }
    }

    /** The region as the placement driver knows it; null: it knows another one there, or none. */
    private @Nullable Region known(RegionPeer region) {
        return placement
                .region(self.clusterId(), region.range().startInclusive())
                .filter(known -> known.getId() == region.id().value())
                .orElse(null);
    }

    private void replace(RegionPeer region, ReplacePeer replace) {
        Thread.ofVirtual()
                .name("replace-peer")
                .start(() -> {
                    try {
                        changes.replace(region, replace);
                    } catch (RegionException e) {
                        log.debug("region {}: a change is under way", region.id(), e);
                    } catch (RuntimeException e) {
                        log.info("the placement driver will ask again: {}", e.getMessage());
                    }
                });
    }

    /** Catches up on changes of members that this store did not hear of, being down. */
    private void learnMembers(RegionPeer peer) {
        Region known = known(peer);
        if (known == null
                || Long.compareUnsigned(
                                known.getEpoch().getConfVersion(),
                                peer.descriptor().getEpoch().getConfVersion())
                        <= 0) {
            return;
        }
        if (known.getPeersList().contains(peer.self())) {
            peer.setPdDescriptor(known);
        } else {
            regions.remove(known, peer.self());
        }
    }
}

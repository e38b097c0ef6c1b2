package io.flaredb.server.region;

import io.flaredb.proto.epoch.RegionEpochs;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.RaftPeer;
import io.flaredb.server.apply.RegionStateMachine;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.MergePhase;
import io.flaredb.storage.meta.RegionBounds;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * Maintains the descriptor of one replica. Thread-safe.
 *
 * <p>The descriptor has two sources. The range and the epoch version are applied state: after a
 * crash they go back with the data, and the log restores both. The peers and {@code conf_version}
 * are synced at once, because they decide whether the replica exists.
 */
public final class ReplicaMetadata implements RegionStateMachine.DescriptorHolder {
    private final StorageEngine engine;
    private final RegionPeer region;
    private final RegionBounds initialBounds;
    private final Consumer<RegionPeer> onChange;
    private final AtomicLong snapshotInstallCount = new AtomicLong();
    private final AtomicLong assumedConfVersion = new AtomicLong(-1);
    private volatile ReplicaView view;
    private volatile Region pdDescriptor = Region.getDefaultInstance();
    private volatile List<Peer> preferredSources = List.of();
    private MergePhase publishedPhase = MergePhase.NONE; // confined to the apply thread

    ReplicaMetadata(
            StorageEngine engine, RegionPeer region, Region stored, Consumer<RegionPeer> onChange) {
        this.engine = engine;
        this.region = region;
        this.initialBounds = RegionDescriptors.boundsOf(stored);
        this.view = new ReplicaView(stored, initialBounds);
        this.onChange = onChange;
    }

    ReplicaView view() {
        return view;
    }

    /**
     * Returns a descriptor with the range that this replica was created with. If a crash loses all
     * applied state, the replay must start with that range, or it would reject acknowledged writes.
     */
    Region toStored(Region descriptor) {
        return RegionDescriptors.withBounds(descriptor, initialBounds);
    }

    /** Returns the number of installed snapshots. Sample it before a read. */
    public long snapshotInstallCount() {
        return snapshotInstallCount.get();
    }

    /**
     * Marks the membership as assumed until a descriptor with newer peers is applied. This applies
     * to a new peer that the leader's descriptor does not list yet, and to a peer whose descriptor
     * differs from PD's at the same epoch.
     */
    public void assumeMembership(Region uncommitted) {
        assumedConfVersion.accumulateAndGet(uncommitted.getEpoch().getConfVersion(), Math::max);
    }

    /**
     * Returns whether the local descriptor lists this peer although no committed descriptor does.
     * The flag is not persisted.
     */
    @Override
    public boolean isMembershipAssumed() {
        return current().getEpoch().getConfVersion() <= assumedConfVersion.get();
    }

    @Override
    public Region current() {
        return view.descriptor();
    }

    /** Includes the peers in PD's newer descriptor, because all former members may be gone. */
    @Override
    public List<RaftPeer> peers() {
        return Stream.of(preferredSources, current().getPeersList(), pdDescriptor.getPeersList())
                .flatMap(List::stream)
                .distinct()
                .map(RegionDescriptors::raftPeer)
                .toList();
    }

    /** Puts some members first in {@link #peers}. */
    void preferSnapshotsFrom(List<Peer> members) {
        preferredSources = members;
    }

    /** Records a newer descriptor that came from PD instead of the log. */
    public void setPdDescriptor(Region newer) {
        pdDescriptor = newer;
    }

    @Override
    public void publishBounds() {
        RegionBounds applied = region.stateMachine().bounds();
        MergePhase phase = region.mergePhase();
        if (!applied.equals(view.bounds()) || phase != publishedPhase) {
            publishedPhase = phase;
            publish(current(), applied);
            onChange.accept(region);
        }
    }

    @Override
    public void applyDescriptor(Region next) {
        if (next.getEpoch().getConfVersion() != current().getEpoch().getConfVersion() + 1) {
            return;
        }

        persistDescriptor(next);
        onChange.accept(region);
    }

    @Override
    public void installDescriptor(byte[] encoded) {
        snapshotInstallCount.incrementAndGet();
        region.history().restartAt(engine.applyState(region.id()));
        publishBounds();
        Region next = RegionDescriptors.parse(region.id(), encoded);
        if (RegionEpochs.comparePeers(next, current()) > 0) {
            // The entry that adds this peer may follow the snapshot.
            if (!next.getPeersList().contains(region.self())) {
                assumeMembership(next);
                next = next.toBuilder().addPeers(region.self()).build();
            }
            persistDescriptor(next);
        }
    }

    private void persistDescriptor(Region next) {
        engine.putRegion(region.id(), toStored(next).toByteArray());
        publish(next, view.bounds());
    }

    private void publish(Region descriptor, RegionBounds bounds) {
        view = new ReplicaView(RegionDescriptors.withBounds(descriptor, bounds), bounds);
    }
}

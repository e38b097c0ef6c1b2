package io.flaredb.pd.replication;

import io.flaredb.bytes.KeyRange;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.MetadataCodec.StateBuilder;
import io.flaredb.raft.Entry;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StateMachine;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/**
 * Applies the placement driver's Raft log to the storage engine, and keeps the applied metadata in
 * memory. The result of an entry is whether it took effect.
 */
final class MetadataStateMachine implements StateMachine<Boolean> {
    private final StorageEngine engine;
    private final RegionId group;
    private final MemberAddresses addresses;
    private final AccessControl accessControl;

    private volatile ClusterState applied; // written by the thread that applies the log

    MetadataStateMachine(
            StorageEngine engine,
            RegionId group,
            MemberAddresses addresses,
            AccessControl accessControl) {
        this.accessControl = accessControl;
        this.engine = engine;
        this.group = group;
        this.addresses = addresses;
        this.applied = MetadataCodec.load(engine).build();
        enforcePolicy(applied);
    }

    /** Without a member list, this member has no metadata yet and does not know the policy. */
    private void enforcePolicy(ClusterState next) {
        if (!next.members().members().isEmpty()) {
            accessControl.update(next.policy().policy());
        }
    }

    /** Returns the applied metadata. Any thread may call this method; it does no I/O. */
    ClusterState current() {
        return applied;
    }

    @Override
    public List<Boolean> apply(List<Entry> entries) {
        List<Boolean> results = new ArrayList<>();
        List<RawEntry> records = new ArrayList<>();
        try (StorageBatch batch = engine.replicas().newBatch(group)) {
            for (Entry entry : entries) {
                MetadataEntry decided = MetadataEntry.decode(entry.bytes());
                boolean takesEffect = decided.term() == entry.term();
                if (takesEffect) {
                    records.addAll(decided.records());
                }
                results.add(takesEffect);
                batch.advanceTo(entry.index());
            }
            for (RawEntry record : records) {
                if (record.value().isEmpty()) {
                    batch.delete(record.key());
                } else {
                    batch.put(record.key(), record.value());
                }
            }
            // The addresses are stored first: after a crash, only unflushed entries are replayed.
            ClusterState next = applied.after(records);
            boolean membersChanged = !next.members().equals(applied.members());
            enforcePolicy(next);
            applied = next;
            if (membersChanged) {
                addresses.update(next.members());
            }
            batch.commit();
        }
        return results;
    }

    /** A follower with little disk space keeps replicating, because the metadata is small. */
    @Override
    public boolean addsData(ByteBuffer entry) {
        return false;
    }

    @Override
    public boolean canDecode(byte[] entry) {
        try {
            MetadataEntry.decode(entry).records().forEach(new StateBuilder()::add);
            return true;
        } catch (IllegalArgumentException | IllegalStateException e) {
            return false;
        }
    }

    @Override
    public KeyRange range() {
        return KeyRange.ALL;
    }

    @Override
    public List<RaftPeer> lastKnownPeers() {
        return addresses.members().stream().map(member -> PdNode.peer(member.getId())).toList();
    }

    @Override
    public void onSnapshotInstalled(byte[] metadata) {
        ClusterState installed = MetadataCodec.load(engine).build();
        addresses.update(installed.members());
        enforcePolicy(installed);
        applied = installed;
    }
}

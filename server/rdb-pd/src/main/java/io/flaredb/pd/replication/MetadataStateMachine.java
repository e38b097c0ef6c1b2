package io.flaredb.pd.replication;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.bytes.KeyRange;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MemberList;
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
import org.jspecify.annotations.Nullable;

/**
 * Applies the placement driver's Raft log to the storage engine, and keeps the applied metadata in
 * memory. The result of an entry is whether it took effect.
 */
final class MetadataStateMachine implements StateMachine<Boolean> {
    private final StorageEngine engine;
    private final RegionId group;
    private final MemberAddresses addresses;
    private final AccessControl accessControl;

    @GuardedBy("this")
    private StateBuilder applied;

    /** Built on demand, because most changes are never read on a follower. */
    @GuardedBy("this")
    private @Nullable ClusterState state;

    MetadataStateMachine(
            StorageEngine engine,
            RegionId group,
            MemberAddresses addresses,
            AccessControl accessControl) {
        this.accessControl = accessControl;
        this.engine = engine;
        this.group = group;
        this.addresses = addresses;
        this.applied = MetadataCodec.load(engine);
        enforcePolicy();
    }

    /** Returns the revision of the applied access policy. */
    synchronized long policyRevision() {
        return applied.policy().policy().getRevision();
    }

    /** Without a member list, this member has no metadata yet and does not know the policy. */
    private synchronized void enforcePolicy() {
        if (!applied.members().members().isEmpty()) {
            accessControl.update(applied.policy().policy());
        }
    }

    /** Returns the applied metadata. Any thread may call this method; it does no I/O. */
    synchronized ClusterState current() {
        if (state == null) {
            state = applied.build();
        }
        return state;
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
            MemberList changed = publish(records);
            if (changed != null) {
                addresses.update(changed);
            }
            batch.commit();
        }
        return results;
    }

    /** Returns the member list if the records have changed it. */
    private synchronized @Nullable MemberList publish(List<RawEntry> records) {
        MemberList before = applied.members();
        records.forEach(applied::add);
        enforcePolicy();
        state = null;
        return applied.members().equals(before) ? null : applied.members();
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
        StateBuilder installed = MetadataCodec.load(engine);
        addresses.update(installed.members());
        synchronized (this) {
            applied = installed;
            enforcePolicy();
            state = null;
        }
    }
}

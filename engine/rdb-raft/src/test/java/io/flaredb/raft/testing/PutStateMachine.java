package io.flaredb.raft.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.raft.Entry;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StateMachine;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;

/**
 * A state machine that applies entries of the form {@code key=value} and returns their log indexes.
 */
public final class PutStateMachine implements StateMachine<Long> {
    private final RegionId region;
    private final StorageEngine engine;
    volatile byte[] receivedMetadata = new byte[0];
    public volatile List<RaftPeer> lastKnownPeers = List.of();
    public volatile boolean failOnInstall;
    public volatile List<Long> differingStoreIds = List.of();

    /** A test holds this lock to block {@link #apply}. */
    public final Lock applyLock = new ReentrantLock();

    public PutStateMachine(RegionId region, StorageEngine engine) {
        this.region = region;
        this.engine = engine;
    }

    public static byte[] put(String key, String value) {
        return (key + "=" + value).getBytes(UTF_8);
    }

    @Override
    @SuppressWarnings("LockNotBeforeTry") // the lock is only a barrier
    public List<Long> apply(List<Entry> entries) {
        List<Long> indexes = new ArrayList<>();
        applyLock.lock();
        applyLock.unlock();
        try (StorageBatch batch = engine.replicas().newBatch(region)) {
            for (Entry entry : entries) {
                String[] parts = new String(entry.bytes(), UTF_8).split("=", 2);
                if (parts[0].equals("fail")) {
                    throw new IllegalStateException(parts[1]);
                }
                batch.advanceTo(entry.index());
                batch.put(key(region, parts[0]), Bytes.utf8(parts[1]));
                indexes.add(entry.index());
            }
            batch.commit();
        }
        return indexes;
    }

    @Override
    public boolean canDecode(byte[] entry) {
        return new String(entry, UTF_8).contains("=");
    }

    /** Prefixes a key with the region ID, because regions share one storage engine. */
    static Bytes key(RegionId region, String name) {
        return Bytes.utf8("r" + region.value() + "/" + name);
    }

    @Override
    public KeyRange range() {
        return KeyRange.startingWith(key(region, ""));
    }

    @Override
    public byte[] snapshotMetadata() {
        return "metadata".getBytes(UTF_8);
    }

    @Override
    public List<RaftPeer> lastKnownPeers() {
        return lastKnownPeers;
    }

    @Override
    public void onSnapshotInstalled(byte[] received) {
        if (failOnInstall) {
            throw new IllegalStateException("thrown by this test");
        }
        receivedMetadata = received;
    }

    @Override
    public List<Long> differingStoreIds() {
        return differingStoreIds;
    }
}

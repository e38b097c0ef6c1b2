package io.flaredb.it.simulation.contract;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.raft.Entry;
import io.flaredb.raft.StateMachine;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;

/** Stores each entry as a key, returns its log index, and records the calls that it receives. */
final class RecordingMachine implements StateMachine<Long> {
    static final String METADATA = "metadata";
    private static final String PREFIX = "r/";

    final List<Entry> applied = new CopyOnWriteArrayList<>();
    final List<String> installedMetadata = new CopyOnWriteArrayList<>();
    volatile boolean allowsCompaction = true;

    /** {@link #apply} blocks until this future is complete. */
    volatile CompletableFuture<Boolean> resumed = CompletableFuture.completedFuture(true);

    private final StorageEngine engine;

    RecordingMachine(StorageEngine engine) {
        this.engine = engine;
    }

    boolean has(String key) {
        return engine.get(Bytes.utf8(PREFIX + key)) != null;
    }

    List<String> appliedKeys() {
        return applied.stream().map(RecordingMachine::keyOf).toList();
    }

    private static String keyOf(Entry entry) {
        return new String(entry.bytes(), UTF_8);
    }

    @Override
    public List<Long> apply(List<Entry> entries) {
        resumed.join();
        applied.addAll(entries);
        try (StorageBatch batch = engine.replicas().newBatch(RaftDriver.REGION)) {
            for (Entry entry : entries) {
                batch.advanceTo(entry.index());
                batch.put(Bytes.utf8(PREFIX + keyOf(entry)), Bytes.utf8("value"));
            }
            batch.commit();
        }
        return entries.stream().map(Entry::index).toList();
    }

    @Override
    public KeyRange range() {
        return KeyRange.startingWith(Bytes.utf8(PREFIX));
    }

    @Override
    public boolean replaysWithoutLeader() {
        return true;
    }

    @Override
    public boolean allowsCompaction() {
        return allowsCompaction;
    }

    @Override
    public byte[] snapshotMetadata() {
        return METADATA.getBytes(UTF_8);
    }

    @Override
    public void onSnapshotInstalled(byte[] metadata) {
        installedMetadata.add(new String(metadata, UTF_8));
    }
}

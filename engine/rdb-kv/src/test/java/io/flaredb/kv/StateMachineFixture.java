package io.flaredb.kv;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyBatch;
import io.flaredb.kv.apply.KvStateMachine;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.snapshot.RegionChecksum;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;

/** Base class for tests that need a state machine on a fresh storage engine. */
public abstract class StateMachineFixture {
    public static final RegionId REGION = new RegionId(7);
    public static final StorageOptions SMALL = new StorageOptions(8 << 20, 1 << 20, 1 << 20);

    private final Map<StorageEngine, KvStateMachine> machines = new HashMap<>();

    @TempDir protected Path dir;
    protected StorageEngine engine;

    @BeforeEach
    void openEngine() {
        engine = StorageEngine.open(dir, SMALL);
    }

    @AfterEach
    void closeEngine() {
        engine.close();
    }

    protected void reopen() {
        engine.close();
        engine = StorageEngine.open(dir, SMALL);
    }

    /** Returns the one state machine of {@link #REGION} on an engine. */
    protected KvStateMachine machine(StorageEngine on) {
        return machines.computeIfAbsent(on, StateMachineFixture::newMachine);
    }

    public static KvStateMachine newMachine(StorageEngine on) {
        return new KvStateMachine(
                on.replicas(),
                REGION,
                new RegionBounds(1, KeyRange.ALL),
                null,
                new SessionCache(HeapBudget.SESSION_CACHE.bytes()));
    }

    public static RegionChecksum checksum(StorageEngine on) {
        return on.exporter()
                .checksum(
                        REGION,
                        KeyRange.ALL,
                        KvStateMachine.CANONICALIZER,
                        () -> false,
                        Runnable::run)
                .join();
    }

    /** Applies one command as the next log entry. */
    protected CommandResult apply(Command command) {
        try (ApplyBatch batch = machine(engine).newBatch()) {
            CommandResult result = batch.beginEntry(engine.appliedIndex(REGION) + 1).apply(command);
            batch.commit();
            return result;
        }
    }

    protected CommandResult swap(String key, long expectedVersion, String value) {
        return apply(
                new Command.CompareAndSwap(
                        Bytes.utf8(key), expectedVersion, Bytes.utf8(value), ExpiryChange.KEEP));
    }

    protected static CommandResult conflict(long version, String value) {
        return new CommandResult.Conflict(version, Bytes.utf8(value));
    }
}

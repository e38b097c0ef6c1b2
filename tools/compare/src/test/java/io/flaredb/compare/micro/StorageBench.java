package io.flaredb.compare.micro;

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
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.openjdk.jmh.annotations.Benchmark;
import org.openjdk.jmh.annotations.BenchmarkMode;
import org.openjdk.jmh.annotations.Fork;
import org.openjdk.jmh.annotations.Measurement;
import org.openjdk.jmh.annotations.Mode;
import org.openjdk.jmh.annotations.OutputTimeUnit;
import org.openjdk.jmh.annotations.Scope;
import org.openjdk.jmh.annotations.Setup;
import org.openjdk.jmh.annotations.State;
import org.openjdk.jmh.annotations.TearDown;
import org.openjdk.jmh.annotations.Warmup;

/** Measures how fast a replica applies log entries, with one command per batch and no sync. */
@State(Scope.Benchmark)
@BenchmarkMode(Mode.Throughput)
@OutputTimeUnit(TimeUnit.SECONDS)
@Warmup(iterations = 5, time = 2)
@Measurement(iterations = 5, time = 2)
@Fork(value = 1, jvmArgsAppend = "--enable-native-access=ALL-UNNAMED")
@SuppressWarnings("NullAway.Init") // set up by JMH
public class StorageBench {
    private static final RegionId REGION = new RegionId(1);

    private final BenchData records = new BenchData();
    private final long[] versions = new long[BenchData.KEYS];
    private Path directory;
    private StorageEngine engine;
    private KvStateMachine machine;
    private long index;

    /** Opens an engine in a temporary directory and preloads all raw and CAS keys. */
    @Setup
    public void open() throws IOException {
        directory = BenchData.newDirectory();
        engine = StorageEngine.open(directory, StorageOptions.defaults());
        machine =
                new KvStateMachine(
                        engine.replicas(),
                        REGION,
                        new RegionBounds(1, KeyRange.ALL),
                        null,
                        new SessionCache(HeapBudget.SESSION_CACHE.bytes()));
        for (int key = 0; key < BenchData.KEYS; key++) {
            apply(new Command.RawPut(records.key(key), records.value()));
            swap(key);
        }
        engine.replicas().flush();
    }

    /** Closes the engine and deletes its directory. */
    @TearDown
    public void close() throws IOException {
        engine.close();
        BenchData.delete(directory);
    }

    /** Applies a successful compare-and-swap. */
    @Benchmark
    public CommandResult cas() {
        return swap(records.next());
    }

    /** Applies a raw put. */
    @Benchmark
    public CommandResult put() {
        return apply(new Command.RawPut(records.key(records.next()), records.value()));
    }

    /** Reads an existing raw key. */
    @Benchmark
    public @Nullable Object get() {
        return engine.get(records.key(records.next()));
    }

    private CommandResult swap(int key) {
        Bytes name = records.key(key);
        CommandResult outcome =
                apply(
                        new Command.CompareAndSwap(
                                name, versions[key], records.value(), ExpiryChange.KEEP));
        if (!(outcome instanceof CommandResult.Swapped(long version))) {
            throw new IllegalStateException("compare-and-swap failed: " + outcome);
        }
        versions[key] = version;
        return outcome;
    }

    private CommandResult apply(Command command) {
        try (ApplyBatch batch = machine.newBatch()) {
            CommandResult outcome = batch.beginEntry(++index).apply(command);
            batch.commit();
            return outcome;
        }
    }
}

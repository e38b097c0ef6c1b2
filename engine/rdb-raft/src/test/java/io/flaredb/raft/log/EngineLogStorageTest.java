package io.flaredb.raft.log;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.raft.testing.TestStore;
import io.flaredb.shaded.jraft.conf.ConfigurationManager;
import io.flaredb.shaded.jraft.entity.EnumOutter.EntryType;
import io.flaredb.shaded.jraft.entity.LogEntry;
import io.flaredb.shaded.jraft.entity.LogId;
import io.flaredb.shaded.jraft.option.LogStorageOptions;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.testlog.TestSeed;
import java.lang.ref.Reference;
import java.lang.ref.WeakReference;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class EngineLogStorageTest {
    private static final int LARGE_BYTES = 1 << 20;

    @TempDir Path dir;
    private final List<Throwable> fatal = new ArrayList<>();
    private StorageEngine engine;
    private EngineLogStorage log;

    @BeforeEach
    void open() {
        engine = StorageEngine.open(dir, TestStore.SMALL);
        log = openStorage();
    }

    @AfterEach
    void close() {
        engine.close();
    }

    private EngineLogStorage openStorage() {
        EngineLogStorage storage =
                new EngineLogStorage(engine.raftLogs().log(new RegionId(1)), fatal::add);
        LogStorageOptions options = new LogStorageOptions();
        options.setConfigurationManager(new ConfigurationManager());
        assertThat(storage.init(options)).isTrue();
        return storage;
    }

    private static LogEntry entry(long index, long term, int bytes) {
        LogEntry entry = new LogEntry(EntryType.ENTRY_TYPE_DATA);
        entry.setId(new LogId(index, term));
        entry.setData(ByteBuffer.allocate(bytes));
        return entry;
    }

    private void append(long first, long term, int count) {
        List<LogEntry> entries = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            entries.add(entry(first + i, term, 100));
        }
        assertThat(log.appendEntries(entries)).isEqualTo(count);
    }

    @Test
    void servesRecentEntriesFromCache() {
        append(1, 5, 20);
        engine.close(); // any disk read fails from now on
        assertThat(id(log, 20)).isEqualTo(new LogId(20, 5));
        assertThat(id(log, 19)).isEqualTo(new LogId(19, 5));
        assertThat(fatal).isEmpty();
    }

    @Test
    void cachesLastEntryAfterRestart() {
        append(1, 5, 20);
        log = openStorage();
        engine.close();
        assertThat(id(log, 20)).isEqualTo(new LogId(20, 5));
    }

    @Test
    void cachesTermOfLargeEntry() {
        assertThat(log.appendEntry(entry(1, 5, LARGE_BYTES))).isTrue();
        engine.close();
        assertThat(id(log, 1)).isEqualTo(new LogId(1, 5));
    }

    @Test
    void servesTheDataOfAnEntryFromCacheWhileItIsInMemory() {
        LogEntry large = entry(1, 5, LARGE_BYTES);
        assertThat(log.appendEntry(large)).isTrue();
        engine.close();
        try {
            assertThat(log.getEntry(1)).extracting(LogEntry::getData).isSameAs(large.getData());
        } finally {
            Reference.reachabilityFence(large);
        }
    }

    /** A store has up to 1,024 such caches. */
    @ParameterizedTest
    @ValueSource(ints = {100 << 10, LARGE_BYTES})
    void doesNotKeepTheDataOfAnEntryOnTheHeap(int bytes) {
        Reference<ByteBuffer> data = appendAndForget(entry(1, 5, bytes));

        await().until(() -> {
            System.gc();
            return data.refersTo(null);
        });

        assertThat(log.getEntry(1))
                .extracting(LogEntry::getId, LogEntry::getData)
                .containsExactly(new LogId(1, 5), ByteBuffer.allocate(bytes));
    }

    private Reference<ByteBuffer> appendAndForget(LogEntry entry) {
        assertThat(log.appendEntry(entry)).isTrue();
        return new WeakReference<>(entry.getData());
    }

    @Test
    void doesNotCacheEntryAfterFailedWrite() {
        append(1, 5, 1);
        engine.close();
        assertThat(log.appendEntry(entry(2, 5, 100))).isFalse();
        assertThatThrownBy(() -> log.getEntry(2)) // a cache miss reads the closed engine
                .isInstanceOf(IllegalStateException.class);
        assertThat(fatal).hasSize(2);
    }

    @Test
    void cacheMatchesDiskAfterRandomOperations() {
        long seed = TestSeed.get();
        Random random = new Random(seed);
        for (int step = 0; step < 300; step++) {
            long first = log.getFirstLogIndex();
            long last = log.getLastLogIndex();
            switch (random.nextInt(8)) {
                case 0 -> assertThat(log.reset(last + random.nextInt(3) + 1)).isTrue();
                case 1 -> assertThat(log.truncatePrefix(within(random, first, last))).isTrue();
                case 2, 3 -> assertThat(log.truncateSuffix(within(random, first, last))).isTrue();
                case 4 ->
                        assertThat(log.appendEntry(entry(last + 1, step, LARGE_BYTES / 2)))
                                .isTrue();
                default -> append(last + 1, step, 1 + random.nextInt(12));
            }
            EngineLogStorage onDisk = openStorage();
            for (long i = log.getFirstLogIndex(); i <= log.getLastLogIndex() + 1; i++) {
                assertThat(id(log, i))
                        .as("entry %d after step %d, seed %d", i, step, seed)
                        .isEqualTo(id(onDisk, i));
            }
        }
        assertThat(fatal).isEmpty();
    }

    private static long within(Random random, long first, long last) {
        return first + random.nextInt((int) (last - first + 2));
    }

    private static @Nullable LogId id(EngineLogStorage log, long index) {
        LogEntry entry = log.getEntry(index);
        return entry == null ? null : entry.getId();
    }
}

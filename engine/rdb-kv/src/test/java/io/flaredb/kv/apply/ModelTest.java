package io.flaredb.kv.apply;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.storage.CountPage;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.engine.RangeScan;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.rocks.RocksStore;
import io.flaredb.testlog.MemoryDirectories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.ToLongFunction;
import java.util.stream.Stream;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.Tuple;
import net.jqwik.api.lifecycle.AfterTry;
import net.jqwik.api.lifecycle.BeforeTry;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

/**
 * Random batches, abandoned batches, reopens and compactions, against {@link ModelStore}.
 *
 * <p>The seed is printed; {@code -Dflaredb.seed=...} replays it.
 */
@SuppressWarnings("NullAway.Init") // set before each try
class ModelTest {
    private static final RegionId REGION = StateMachineFixture.REGION;

    /** Few keys, so that commands collide. Their first bytes test unsigned ordering. */
    private static final List<Bytes> KEYS =
            Stream.of("a", "b", "c", "\u007f", "\u00e9").map(Bytes::utf8).toList();

    private Path dir;
    private StorageEngine engine;
    private ModelStore model;

    @BeforeTry
    void openEngine() throws IOException {
        dir = MemoryDirectories.create("flaredb-model");
        engine = StorageEngine.open(dir, StateMachineFixture.SMALL);
        model = new ModelStore();
    }

    @AfterTry
    void closeEngine() throws IOException {
        engine.close();
        try (Stream<Path> files = Files.walk(dir)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        }
    }

    @Property(tries = 50)
    void matchesReferenceModel(@ForAll("steps") List<Step> steps) throws RocksDBException {
        for (Step step : steps) {
            switch (step) {
                case Commit(var drafts) -> commit(drafts);
                case Abandon(var drafts) -> abandon(drafts);
                case Reopen() -> reopen();
                case Compact() -> compact();
                case Scan(var start, var end, var limit) -> scan(new KeyRange(start, end), limit);
            }
            assertThat(engine.appliedIndex(REGION)).isEqualTo(model.applied);
            assertThat(engine.applyState(REGION).versionFloor()).isEqualTo(model.highestDeleted);
        }
        reopen();
        scan(KeyRange.ALL, 3);
    }

    private void commit(List<Draft> drafts) {
        try (ApplyBatch batch = StateMachineFixture.newMachine(engine).newBatch()) {
            for (Draft draft : drafts) {
                Command command = draft.command(model::version);
                CommandResult expected = model.apply(command);
                assertThat(batch.beginEntry(model.applied).apply(command)).isEqualTo(expected);
            }
            batch.commit();
        }
        KEYS.forEach(this::check);
    }

    /** Checks the memory-only reads first, because a disk read fills the cache. */
    private void check(Bytes key) {
        Bytes raw = model.raw.get(key);
        CasValue versioned = model.versioned.get(key);
        assertThat(engine.getFromMemory(key)).isIn(raw, null);
        assertThat(engine.getVersionedFromMemory(key)).isIn(versioned, null);
        assertThat(engine.get(key)).isEqualTo(raw);
        assertThat(engine.getVersioned(key)).isEqualTo(versioned);
    }

    private void abandon(List<Draft> drafts) {
        try (ApplyBatch batch = StateMachineFixture.newMachine(engine).newBatch()) {
            long index = model.applied;
            for (Draft draft : drafts) {
                batch.beginEntry(++index).apply(draft.command(model::version));
            }
        }
    }

    private void reopen() {
        engine.close();
        engine = StorageEngine.open(dir, StateMachineFixture.SMALL);
    }

    /** Moves all entries into SST files and leaves the caches cold. */
    private void compact() throws RocksDBException {
        engine.close();
        List<ColumnFamilyDescriptor> families =
                RocksStore.storedFamilies(dir).stream()
                        .map(family -> new ColumnFamilyDescriptor(family.nameBytes()))
                        .toList();
        List<ColumnFamilyHandle> handles = new ArrayList<>();
        try (RocksDB rocks = RocksDB.open(dir.toString(), families, handles)) {
            for (ColumnFamilyHandle handle : handles) {
                rocks.compactRange(handle);
                handle.close();
            }
        }
        engine = StorageEngine.open(dir, StateMachineFixture.SMALL);
        KEYS.forEach(this::check);
    }

    private void scan(KeyRange range, int limit) {
        List<RawEntry> raw = new ArrayList<>();
        for (KeyRange rest = range; rest != null; ) {
            ScanPage<RawEntry> page = engine.scan(rest, limit, 10);
            raw.addAll(page.entries());
            rest = page.resumeKey() == null ? null : range.intersect(from(page.resumeKey()));
        }
        assertThat(raw)
                .isEqualTo(
                        model.raw.entrySet().stream()
                                .filter(entry -> range.contains(entry.getKey()))
                                .map(entry -> new RawEntry(entry.getKey(), entry.getValue()))
                                .toList());
        List<RawEntry> reversed = new ArrayList<>();
        for (KeyRange rest = range; rest != null; ) {
            ScanPage<RawEntry> page = engine.scan(new RangeScan(rest, limit, 10, true, false));
            reversed.addAll(page.entries());
            rest =
                    page.resumeKey() == null
                            ? null
                            : new KeyRange(range.startInclusive(), page.resumeKey());
        }
        assertThat(reversed).isEqualTo(raw.reversed());
        assertThat(engine.count(range, 1_000)).isEqualTo(new CountPage(raw.size(), null));
        assertThat(engine.scanVersioned(new RangeScan(range, 1_000, 1_000_000)).entries())
                .isEqualTo(
                        model.versioned.entrySet().stream()
                                .filter(entry -> range.contains(entry.getKey()))
                                .map(entry ->
                                        new CasEntry(
                                                entry.getKey(),
                                                entry.getValue().version(),
                                                entry.getValue().value(),
                                                null))
                                .toList());
    }

    private static KeyRange from(Bytes key) {
        return new KeyRange(key, Bytes.EMPTY);
    }

    sealed interface Step {}

    record Commit(List<Draft> drafts) implements Step {}

    record Abandon(List<Draft> drafts) implements Step {}

    record Reopen() implements Step {}

    record Compact() implements Step {}

    record Scan(Bytes start, Bytes end, int limit) implements Step {}

    enum Kind {
        RAW_PUT,
        RAW_DELETE,
        RAW_PUT_ALL,
        SWAP,
        DELETE,
        CAS_PUT,
        CAS_INCREMENT,
        RAW_DELETE_RANGE,
        CAS_DELETE_RANGE
    }

    /**
     * A command whose expected version is not known before it runs.
     *
     * @param offset added to the current version: 0 makes it succeed
     */
    record Draft(Kind kind, Bytes key, Bytes value, long offset) {
        Command command(ToLongFunction<Bytes> currentVersion) {
            long expected = Math.max(0, currentVersion.applyAsLong(key) + offset);
            return switch (kind) {
                case RAW_PUT -> new Command.RawPut(key, value);
                case RAW_DELETE -> new Command.RawDelete(key);
                case RAW_PUT_ALL ->
                        new Command.RawPutAll(
                                List.of(
                                        new RawEntry(key, Bytes.EMPTY),
                                        new RawEntry(key.next(), value),
                                        new RawEntry(key, value)));
                case SWAP -> new Command.CompareAndSwap(key, expected, value, ExpiryChange.KEEP);
                case DELETE -> new Command.CompareAndDelete(key, expected);
                case CAS_PUT -> new Command.CasPut(key, value, ExpiryChange.KEEP);
                case CAS_INCREMENT ->
                        new Command.CasIncrement(key, value.size() - 2L, ExpiryChange.KEEP);
                case RAW_DELETE_RANGE -> new Command.RawDeleteRange(range());
                case CAS_DELETE_RANGE -> new Command.CasDeleteRange(range());
            };
        }

        /**
         * Uses the value's length to choose the end: unbounded, or a key that may precede the
         * start.
         */
        private KeyRange range() {
            return new KeyRange(
                    offset == 0 ? key : Bytes.EMPTY,
                    value.isEmpty() ? Bytes.EMPTY : KEYS.get(value.size()));
        }
    }

    @Provide
    Arbitrary<List<Step>> steps() {
        Arbitrary<Bytes> keys = Arbitraries.of(KEYS);
        Arbitrary<Bytes> values = Arbitraries.strings().alpha().ofMaxLength(4).map(Bytes::utf8);
        Arbitrary<Draft> drafts =
                Combinators.combine(
                                Arbitraries.of(Kind.class),
                                keys,
                                values,
                                Arbitraries.of(0L, 0L, 0L, 0L, 1L, -1L))
                        .as(Draft::new);
        Arbitrary<Bytes> bounds = Arbitraries.oneOf(keys, Arbitraries.just(Bytes.EMPTY));
        return Arbitraries.<Step>frequencyOf(
                        Tuple.of(8, drafts.list().ofMinSize(1).ofMaxSize(8).map(Commit::new)),
                        Tuple.of(1, drafts.list().ofMaxSize(4).map(Abandon::new)),
                        Tuple.of(1, Arbitraries.create(Reopen::new)),
                        Tuple.of(1, Arbitraries.create(Compact::new)),
                        Tuple.of(
                                2,
                                Combinators.combine(
                                                bounds,
                                                bounds,
                                                Arbitraries.integers().between(1, 4))
                                        .as(Scan::new)))
                .list()
                .ofMinSize(1)
                .ofMaxSize(30);
    }
}

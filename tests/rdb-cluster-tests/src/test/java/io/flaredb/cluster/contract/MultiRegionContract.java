package io.flaredb.cluster.contract;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.CasResult;
import io.flaredb.client.FlareDb;
import io.flaredb.client.KeyValue;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.cluster.LocalCluster;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Range operations, batch gets and unconditional puts on a store with more regions than a range
 * delete processes at once. Subclasses run these tests embedded and remotely. The tests of a class
 * share one store.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
abstract class MultiRegionContract {
    private static final Bytes VALUE = Bytes.utf8("v");
    private static final Bytes FF = bytes(0xff);

    /** The letters "b" to "s", a key that ends with a zero byte, and 0xff. */
    private static final List<Bytes> SPLIT_KEYS =
            Stream.concat(
                            IntStream.rangeClosed('b', 's').mapToObj(MultiRegionContract::bytes),
                            Stream.of(bytes('t', 0), FF))
                    .toList();

    static final StoreOptions STORE_OPTIONS =
            LocalCluster.DEFAULTS.withInitialRegions(new InitialRegions(1, SPLIT_KEYS));

    /** Keys at, directly after and shortly before the boundaries. Regions "e" to "g" are empty. */
    private static final List<Bytes> KEYS =
            Stream.concat(
                            SPLIT_KEYS.stream()
                                    .flatMap(key ->
                                            Stream.of(
                                                    key,
                                                    key.next(),
                                                    bytes(key.unsafeArray()[0], 0xff))),
                            Stream.of(bytes(0), bytes('a'), bytes('t'), bytes(0xff, 0xff, 0xff)))
                    .filter(key -> !range("e", "h").contains(key))
                    .distinct()
                    .sorted()
                    .toList();

    private FlareDb db;

    /** Opens a client of a new store that uses {@link #STORE_OPTIONS}. */
    abstract FlareDb open(Path dataDir);

    /** Stops whatever {@link #open} started besides the client. */
    void stopServers() {}

    @BeforeAll
    void start(@TempDir Path dataDir) {
        db = open(dataDir);
    }

    @AfterAll
    void stop() {
        db.close();
        stopServers();
    }

    /** Leaves exactly {@link #KEYS} in both key spaces, each with itself as its value. */
    @BeforeEach
    void reset() {
        db.raw().deleteRange(KeyRange.ALL);
        db.cas().deleteRange(KeyRange.ALL);
        put(KEYS);
    }

    private void put(List<Bytes> keys) {
        db.raw().batchPut(keys.stream().collect(Collectors.toMap(key -> key, key -> key)));
        keys.stream()
                .map(key -> db.cas().async().put(key, key))
                .toList()
                .forEach(CompletableFuture::join);
    }

    private static Bytes bytes(int... values) {
        byte[] array = new byte[values.length];
        for (int i = 0; i < values.length; i++) {
            array[i] = (byte) values[i];
        }
        return Bytes.wrap(array);
    }

    private static KeyRange range(String start, String end) {
        return new KeyRange(Bytes.utf8(start), Bytes.utf8(end));
    }

    static Stream<KeyRange> ranges() {
        return Stream.of(
                KeyRange.ALL,
                range("c", "d"), // exactly one region
                range("b", "k"), // from boundary to boundary
                range("b\0", "k\0"), // directly after boundaries
                range("", "b"),
                range("s", ""),
                range("s", "t\0"), // ends at a boundary whose last byte is zero
                range("e", "h"), // only empty regions
                range("", "\0"), // too small for any key
                range("c", "c"), // empty
                range("k", "b"), // inverted
                KeyRange.startingWith(bytes('c', 0xff)),
                KeyRange.startingWith(FF),
                KeyRange.startingWith(bytes(0xff, 0xff)));
    }

    private static List<Bytes> keysIn(KeyRange range) {
        return KEYS.stream().filter(range::contains).toList();
    }

    private void assertScans(KeyRange range, ScanOptions options, List<Bytes> keys) {
        List<KeyValue> expected =
                keys.stream()
                        .map(key -> new KeyValue(key, options.keysOnly() ? Bytes.EMPTY : key))
                        .toList();
        assertThat(db.raw().scan(range, options)).containsExactlyElementsOf(expected);
        assertThat(db.raw().async().scan(range, options).join()).isEqualTo(expected);
        assertThat(db.cas().scan(range, options))
                .extracting(entry -> new KeyValue(entry.key(), entry.value()))
                .containsExactlyElementsOf(expected);
        assertThat(db.cas().async().scan(range, options).join())
                .extracting(entry -> new KeyValue(entry.key(), entry.value()))
                .containsExactlyElementsOf(expected);
    }

    @ParameterizedTest
    @MethodSource("ranges")
    void scansAndCountsExactlyTheKeysInRange(KeyRange range) {
        List<Bytes> keys = keysIn(range);
        ScanOptions reverse = ScanOptions.DEFAULT.withReverse(true);

        assertScans(range, ScanOptions.DEFAULT, keys);
        assertScans(range, ScanOptions.DEFAULT.withKeysOnly(true), keys);
        assertScans(range, reverse, keys.reversed());
        assertScans(
                range,
                reverse.withKeysOnly(true).withLimit(4),
                keys.reversed().stream().limit(4).toList());
        assertThat(db.raw().count(range)).isEqualTo(keys.size());
        assertThat(db.cas().count(range)).isEqualTo(keys.size());
        assertThat(db.raw().stale().async().count(range).join()).isEqualTo(keys.size());
        assertThat(db.cas().async().count(range).join()).isEqualTo(keys.size());
    }

    @ParameterizedTest
    @MethodSource("ranges")
    void deletesExactlyTheKeysInRangeFromOneKeySpace(KeyRange range) {
        List<Bytes> kept = KEYS.stream().filter(key -> !range.contains(key)).toList();
        KEYS.forEach(db.raw()::get); // fills the row cache
        KEYS.forEach(db.cas()::get);

        db.raw().deleteRange(range);
        assertThat(db.cas().count(KeyRange.ALL)).isEqualTo(KEYS.size());
        db.cas().async().deleteRange(range).join();

        assertScans(KeyRange.ALL, ScanOptions.DEFAULT, kept);
        assertThat(KEYS).filteredOn(key -> db.raw().get(key).isPresent()).isEqualTo(kept);
        assertThat(KEYS).filteredOn(key -> db.cas().get(key).isPresent()).isEqualTo(kept);
    }

    @Test
    void neverReusesVersionAfterRangeDelete() {
        Bytes key = bytes('c');
        long version = 0;
        for (int i = 0; i < 5; i++) {
            version = db.cas().put(key, VALUE);
        }

        db.cas().deleteRange(range("b", "k"));

        assertThat(db.cas().put(key, version, VALUE))
                .isEqualTo(new CasResult.Conflict(0, Optional.empty()));
        long recreated = ((CasResult.Swapped) db.cas().put(key, 0, VALUE)).version();
        assertThat(recreated).isGreaterThan(version);
        db.cas().deleteRange(KeyRange.ALL);
        assertThat(db.cas().put(key, VALUE)).isGreaterThan(recreated);
    }

    @Test
    void pagesThroughLargeRangeInBothDirections() {
        List<Bytes> keys =
                Stream.of("e", "f")
                        .flatMap(region ->
                                IntStream.range(0, 1_100)
                                        .mapToObj(i -> Bytes.utf8("%s%04d".formatted(region, i))))
                        .toList();
        put(keys);
        ScanOptions reverse = ScanOptions.DEFAULT.withReverse(true);

        assertScans(range("e", "h"), ScanOptions.DEFAULT, keys);
        assertScans(range("e", "h"), reverse, keys.reversed());
        assertScans(range("e", "h"), reverse.withLimit(1_101), keys.reversed().subList(0, 1_101));
    }

    @Test
    void countsMoreKeysThanOnePageHolds() {
        int batches = 11;
        for (int batch = 0; batch < batches; batch++) {
            Map<Bytes, Bytes> entries = new HashMap<>();
            for (int i = 0; i < SizeLimits.MAX_BATCH_ENTRIES; i++) {
                entries.put(Bytes.utf8("e" + batch + "/" + i), Bytes.EMPTY);
            }
            db.raw().batchPut(entries);
        }

        assertThat(db.raw().count(KeyRange.ALL))
                .isEqualTo(KEYS.size() + batches * SizeLimits.MAX_BATCH_ENTRIES);
    }

    @Test
    void returnsVersionsInKeysOnlyScan() {
        Bytes key = bytes('a');
        long version = db.cas().put(key, VALUE);

        assertThat(db.cas().scan(range("a", "b"), ScanOptions.DEFAULT.withKeysOnly(true)))
                .containsExactly(new VersionedEntry(key, version, Bytes.EMPTY));
    }

    @Test
    void incrementsVersionOncePerConcurrentUnconditionalPut() {
        Bytes key = bytes('e');
        long first = db.cas().put(key, VALUE);

        List<CompletableFuture<Long>> puts =
                IntStream.range(0, 50).mapToObj(i -> db.cas().async().put(key, bytes(i))).toList();

        List<Long> versions = puts.stream().map(CompletableFuture::join).toList();
        assertThat(versions).doesNotHaveDuplicates().allMatch(version -> version > first);
        assertThat(db.cas().get(key))
                .contains(new VersionedValue(first + 50, bytes(versions.indexOf(first + 50))));
    }

    @Test
    void batchGetsVersionedKeysAcrossRegionsInRequestOrder() {
        List<Bytes> requested = new ArrayList<>(KEYS.reversed());
        requested.add(3, Bytes.utf8("missing"));
        requested.add(KEYS.getLast());
        Map<Bytes, VersionedValue> expected = new LinkedHashMap<>();
        KEYS.reversed().forEach(key -> expected.put(key, db.cas().get(key).orElseThrow()));

        assertThat(db.cas().batchGet(requested)).containsExactlyEntriesOf(expected);
        assertThat(db.cas().async().batchGet(requested).join()).containsExactlyEntriesOf(expected);
        assertThat(db.cas().batchGet(List.of())).isEmpty();
    }

    @Test
    void readsValuesThatExceedOneResponse() {
        Bytes large = Bytes.wrap(new byte[3 * 1024 * 1024]);
        List<Bytes> keys = List.of(Bytes.utf8("e1"), Bytes.utf8("e2"), Bytes.utf8("e3"));
        keys.forEach(key -> db.cas().put(key, large));

        assertThat(db.cas().batchGet(keys).keySet()).containsExactlyElementsOf(keys);
        assertThat(db.cas().scan(range("e", "h"), ScanOptions.DEFAULT.withReverse(true)))
                .extracting(VersionedEntry::key)
                .containsExactlyElementsOf(keys.reversed());
    }
}

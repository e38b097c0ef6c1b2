package io.flaredb.it.torture.workload;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDb;
import io.flaredb.client.KeyValue;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.it.torture.TortureOptions;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ThreadDiagnostics;
import io.flaredb.it.torture.workload.OperationStats.Outcome;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * A data set that is written once before the workload and then only read. It is several times
 * larger than the servers' caches, so reads come from SST files, also on servers that have just
 * restarted. Every read must return exactly what was written.
 */
public final class StaticDataSet {
    /** Number of raw keys, and of CAS keys, in each region. */
    private static final int KEYS_PER_REGION = 1_000;

    private static final int VALUE_BYTES = 1_024;
    private static final int WRITE_BATCH_SIZE = 250;
    private static final double READS_PER_SECOND = 50;

    /** Number of keys in a scan or batch read. */
    private static final int READ_BATCH_SIZE = 50;

    private final int regions;
    private final OperationStats stats;
    private final ProblemLog problems;
    private final Predicate<CorruptionException> isInjectedCorruption;
    private final LoadThreads threads;

    /**
     * Writes the data set and blocks until it is complete.
     *
     * @param db a client with a long timeout, because a failed write aborts the run
     */
    public static void write(FlareDb db, int regions) {
        for (int region = 0; region < regions; region++) {
            for (int from = 0; from < KEYS_PER_REGION; from += WRITE_BATCH_SIZE) {
                write(db, region, from);
            }
        }
    }

    /**
     * Starts a thread that reads random parts of the data set, which must have been written.
     *
     * @param isInjectedCorruption tests whether an injected fault explains a corruption error
     */
    public StaticDataSet(
            FlareDb db,
            TortureOptions options,
            OperationStats stats,
            ProblemLog problems,
            Predicate<CorruptionException> isInjectedCorruption) {
        this.regions = options.regions();
        this.stats = stats;
        this.problems = problems;
        this.isInjectedCorruption = isInjectedCorruption;
        SplittableRandom random = new SplittableRandom(options.seed());
        threads = new LoadThreads(problems);
        threads.add("static", READS_PER_SECOND, () -> step(db, random));
    }

    private static void write(FlareDb db, int region, int from) {
        Map<Bytes, Bytes> entries = new LinkedHashMap<>();
        List<CasOperation> creations = new ArrayList<>();
        for (int i = from; i < from + WRITE_BATCH_SIZE; i++) {
            Bytes key = key(region, i);
            entries.put(key, value(key));
            creations.add(CasOperation.swap(key, 0, value(key)));
        }
        db.raw().batchPut(entries);
        if (!(db.cas().batch(creations) instanceof CasBatchResult.Swapped)) {
            throw new IllegalStateException("region " + region + " is not empty");
        }
    }

    private static Bytes key(int region, int number) {
        return Bytes.utf8(KeyPool.keyOf(region, "static-%05d".formatted(number)));
    }

    /** Returns a value that is unique to the key and compresses to about half of its size. */
    private static Bytes value(Bytes key) {
        byte[] random = new byte[VALUE_BYTES / 2];
        new SplittableRandom(key.hashCode()).nextBytes(random);
        return Bytes.utf8(key + HexFormat.of().formatHex(random));
    }

    private static VersionedValue versioned(Bytes key) {
        return new VersionedValue(1, value(key));
    }

    private void step(FlareDb db, SplittableRandom random) {
        int region = random.nextInt(regions);
        int from = random.nextInt(KEYS_PER_REGION - READ_BATCH_SIZE);
        int choice = random.nextInt(40);
        boolean versioned = choice % 2 == 0;
        List<Bytes> keys = keys(region, from, choice < 3 ? READ_BATCH_SIZE : 1);
        OperationStats.Kind kind =
                versioned ? OperationStats.Kind.CAS_GET : OperationStats.Kind.RAW_GET;
        try {
            List<Item> found =
                    switch (choice) {
                        case 0 -> scanVersioned(db, keys);
                        case 2 ->
                                random.nextBoolean()
                                        ? reverseScanVersioned(db, keys).reversed()
                                        : batchGetVersioned(db, keys);
                        case 1 -> random.nextBoolean() ? scanRaw(db, keys) : batchGet(db, keys);
                        default ->
                                versioned
                                        ? getVersioned(db, keys.getFirst())
                                        : getRaw(db, keys.getFirst());
                    };
            compare(written(keys, versioned), found, problems);
            stats.record(kind, Outcome.ACKNOWLEDGED);
        } catch (UnavailableException | RequestRejectedException e) {
            ThreadDiagnostics.recordError(e);
            stats.record(kind, Outcome.FAILED);
        } catch (CorruptionException e) {
            if (!isInjectedCorruption.test(e)) {
                throw e;
            }
            stats.record(kind, Outcome.FAILED); // the injected corruption was detected
        }
    }

    /**
     * A key and its content.
     *
     * @param content the value, or for a CAS key the value and its version
     */
    record Item(Bytes key, Object content) {}

    private static List<Bytes> keys(int region, int from, int count) {
        return IntStream.range(from, from + count).mapToObj(i -> key(region, i)).toList();
    }

    private static List<Item> written(List<Bytes> keys, boolean versioned) {
        return keys.stream()
                .map(key -> new Item(key, versioned ? versioned(key) : value(key)))
                .toList();
    }

    private static KeyRange range(List<Bytes> keys) {
        return new KeyRange(keys.getFirst(), keys.getLast().next());
    }

    private static List<Item> scanRaw(FlareDb db, List<Bytes> keys) {
        List<Item> found = new ArrayList<>();
        for (KeyValue entry : db.raw().scan(range(keys))) {
            found.add(new Item(entry.key(), entry.value()));
        }
        return found;
    }

    private static List<Item> scanVersioned(FlareDb db, List<Bytes> keys) {
        return versionedItems(db.cas().scan(range(keys)));
    }

    private static List<Item> versionedItems(Iterable<VersionedEntry> entries) {
        List<Item> found = new ArrayList<>();
        for (VersionedEntry entry : entries) {
            found.add(new Item(entry.key(), new VersionedValue(entry.version(), entry.value())));
        }
        return found;
    }

    private static List<Item> batchGet(FlareDb db, List<Bytes> keys) {
        return db.raw().batchGet(keys).entrySet().stream()
                .map(entry -> new Item(entry.getKey(), entry.getValue()))
                .toList();
    }

    private static List<Item> reverseScanVersioned(FlareDb db, List<Bytes> keys) {
        return versionedItems(db.cas().scan(range(keys), ScanOptions.DEFAULT.withReverse(true)));
    }

    private static List<Item> batchGetVersioned(FlareDb db, List<Bytes> keys) {
        return db.cas().batchGet(keys).entrySet().stream()
                .map(entry -> new Item(entry.getKey(), entry.getValue()))
                .toList();
    }

    private static List<Item> getRaw(FlareDb db, Bytes key) {
        return db.raw().get(key).stream().map(value -> new Item(key, value)).toList();
    }

    private static List<Item> getVersioned(FlareDb db, Bytes key) {
        return db.cas().get(key).stream().map(value -> new Item(key, value)).toList();
    }

    /**
     * Reports missing, changed, duplicate, unexpected and misordered keys.
     *
     * @param written the expected entries, in order
     */
    static void compare(List<Item> written, List<Item> found, ProblemLog problems) {
        Set<Bytes> keys = found.stream().map(Item::key).collect(Collectors.toSet());
        List<Item> expected = new ArrayList<>();
        for (Item item : written) {
            if (keys.contains(item.key())) {
                expected.add(item);
            } else {
                problems.report(ProblemLog.Kind.LOST, "static key " + item.key() + " is missing");
            }
        }
        int same = 0;
        while (same < Math.min(expected.size(), found.size())
                && expected.get(same).equals(found.get(same))) {
            same++;
        }
        if (same < Math.max(expected.size(), found.size())) {
            problems.report(
                    ProblemLog.Kind.VIOLATION,
                    "static data has %s instead of %s"
                            .formatted(at(found, same), at(expected, same)));
        }
    }

    private static String at(List<Item> items, int index) {
        return index < items.size() ? items.get(index).toString() : "no entry";
    }

    /** Stops the reader thread. */
    public void stop() throws InterruptedException {
        threads.stop();
    }

    /**
     * Reads and verifies the complete data set.
     *
     * @param reader a client of the recovered cluster
     */
    public void readAll(FlareDb reader) {
        for (int region = 0; region < regions; region++) {
            List<Bytes> keys = keys(region, 0, KEYS_PER_REGION);
            threads.run("static data of region " + region, () -> readAll(reader, keys));
        }
    }

    private void readAll(FlareDb reader, List<Bytes> keys) {
        compare(written(keys, false), scanRaw(reader, keys), problems);
        compare(written(keys, true), scanVersioned(reader, keys), problems);
        compare(written(keys, false), batchGet(reader, keys), problems);
        for (Bytes key : keys) {
            compare(written(List.of(key), false), getRaw(reader, key), problems);
            compare(written(List.of(key), true), getVersioned(reader, key), problems);
        }
    }
}

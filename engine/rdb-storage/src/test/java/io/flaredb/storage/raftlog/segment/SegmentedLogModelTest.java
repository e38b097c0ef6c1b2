package io.flaredb.storage.raftlog.segment;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.ModelLog;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Compares the log with a model under seeded random operations, restarts and power losses. */
class SegmentedLogModelTest {
    private static final int SEGMENT_BYTES = 8_192;
    private static final int REGIONS = 12; // the STATE records span more than one sector
    private static final int STEPS = 3_000;

    @TempDir Path dir;
    private final long seed = Long.getLong("flaredb.seed", System.nanoTime());
    private final Random random = new Random(seed);
    private final List<ModelLog> models = new ArrayList<>();
    private SegmentedLog log;

    @BeforeEach
    void create() {
        SegmentedLog.create(dir, SEGMENT_BYTES);
        log = SegmentedLog.open(dir, SEGMENT_BYTES);
        for (int i = 0; i < REGIONS; i++) {
            models.add(new ModelLog());
        }
    }

    @AfterEach
    void close() {
        log.close();
    }

    @Test
    void matchesModelUnderRandomOperations() {
        System.out.println("seed " + seed);
        try {
            for (int step = 0; step < STEPS; step++) {
                int region = Math.min(random.nextInt(REGIONS * 3), REGIONS - 1);
                switch (random.nextInt(40)) {
                    case 0 -> {
                        log.close();
                        log = SegmentedLog.open(dir, SEGMENT_BYTES);
                        assertAll();
                    }
                    case 1 -> losePowerDuringChange(region);
                    default -> models.set(region, change(region));
                }
            }
            assertAll();
        } catch (Exception | AssertionError e) {
            throw new AssertionError("seed " + seed, e);
        }
    }

    private RegionLogIndex entries(int region) {
        return log.entries(new RegionId(region + 1));
    }

    private void assertAll() {
        for (int region = 0; region < REGIONS; region++) {
            models.get(region).assertMatches(log.log(new RegionId(region + 1)));
        }
    }

    /** Applies a random operation and returns the expected state of the region's log. */
    private ModelLog change(int region) throws DiskWriteException {
        ModelLog next = models.get(region).copy();
        RegionLogIndex entries = entries(region);
        long length = next.last() + 1 - next.first();
        switch (random.nextInt(20)) {
            case 0 -> {
                long kept = next.first() + 1 + random.nextInt((int) length + 3);
                log.truncatePrefix(entries, kept);
                next.truncatePrefix(kept);
            }
            case 1 -> {
                long kept = next.last() - random.nextInt((int) length + 1);
                log.truncateSuffix(entries, kept);
                next.truncateSuffix(kept);
            }
            case 2 -> {
                if (random.nextInt(10) == 0) {
                    long start = next.first() + 1 + random.nextInt(1_000);
                    log.reset(entries, start);
                    next.reset(start);
                }
            }
            case 3 -> {
                HardState state =
                        new HardState(random.nextInt(100), random.nextBoolean() ? "" : "me");
                log.save(entries, state);
                next.save(state);
            }
            default -> {
                List<RaftLog.Entry> added = newEntries();
                log.append(entries, added, () -> {});
                next.append(added);
            }
        }
        return next;
    }

    private List<RaftLog.Entry> newEntries() {
        List<RaftLog.Entry> entries = new ArrayList<>();
        for (int i = random.nextInt(4); i >= 0; i--) {
            // Entries often have the same length, so stale records line up with new ones.
            byte[] bytes = new byte[random.nextInt(3) == 0 ? random.nextInt(900) : 88];
            random.nextBytes(bytes);
            entries.add(new RaftLog.Entry(bytes, random.nextInt(10) == 0));
        }
        return entries;
    }

    /** Simulates a power loss. An append may survive in part; every other operation is atomic. */
    private void losePowerDuringChange(int region) throws Exception {
        Path directory = dir.resolve(SegmentedLog.DIRECTORY);
        List<String> needed = names(directory);
        TornFiles files = new TornFiles(directory);
        ModelLog before = models.get(region);
        ModelLog after = change(region);
        models.set(region, after);
        log.close();
        if (names(directory).containsAll(needed)) { // a segment is retired only after a sync
            files.tear(random);
        }
        log = SegmentedLog.open(dir, SEGMENT_BYTES);
        RegionLogIndex found = entries(region);
        if (found.firstIndex() != after.first()
                || found.lastIndex() > after.last()
                || !found.hardState().equals(after.hardState())) {
            models.set(region, before);
        } else if (found.lastIndex() < after.last()) {
            assertThat(found.lastIndex()).isGreaterThanOrEqualTo(before.last());
            after.truncateSuffix(found.lastIndex());
        }
        assertAll();
    }

    private static List<String> names(Path directory) throws Exception {
        try (Stream<Path> files = Files.list(directory)) {
            return files.map(file -> file.getFileName().toString())
                    .filter(name -> name.endsWith(".log"))
                    .toList();
        }
    }
}

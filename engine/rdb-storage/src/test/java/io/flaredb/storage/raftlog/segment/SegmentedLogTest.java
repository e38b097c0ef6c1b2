package io.flaredb.storage.raftlog.segment;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DirectoryCopy;
import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.raftlog.RaftLog;
import io.flaredb.storage.raftlog.segment.RecordHeader.Kind;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SegmentedLogTest {
    private static final int SEGMENT_BYTES = 4_096;
    private static final RegionId ONE = new RegionId(1);
    private static final RegionId TWO = new RegionId(2);

    @TempDir Path dir;
    private SegmentedLog log;

    @BeforeEach
    void create() {
        SegmentedLog.create(dir, SEGMENT_BYTES);
        log = SegmentedLog.open(dir, SEGMENT_BYTES);
    }

    @AfterEach
    void close() {
        log.close();
    }

    private void reopen() {
        log.close();
        log = SegmentedLog.open(dir, SEGMENT_BYTES);
    }

    /** Reopens the log from a copy taken while it was open, as after a process kill. */
    private void reopenKilled() {
        Path copy = dir.resolveSibling(dir.getFileName() + "x");
        DirectoryCopy.make(dir, copy);
        log.close();
        DirectoryCopy.make(copy, dir);
        DirectoryCopy.delete(copy);
        log = SegmentedLog.open(dir, SEGMENT_BYTES);
    }

    private static byte[] bytes(RegionId region, long index) {
        byte[] bytes = new byte[200];
        Arrays.fill(bytes, (byte) (31 * region.value() + index));
        return bytes;
    }

    private static List<RaftLog.Entry> entries(RegionId region, long from, long to) {
        List<RaftLog.Entry> entries = new ArrayList<>();
        for (long index = from; index <= to; index++) {
            entries.add(new RaftLog.Entry(bytes(region, index), index % 10 == 0));
        }
        return entries;
    }

    /** Appends the entries one at a time. */
    private void append(RegionId region, long from, long to) throws DiskWriteException {
        for (long index = from; index <= to; index++) {
            log.append(log.entries(region), entries(region, index, index), () -> {});
        }
    }

    private void assertEntries(RegionId region, long first, long last) {
        RegionLogIndex entries = log.entries(region);
        assertThat(entries.firstIndex()).isEqualTo(first);
        assertThat(entries.lastIndex()).isEqualTo(last);
        for (long index = first; index <= last; index++) {
            assertThat(log.read(entries, index)).isEqualTo(bytes(region, index));
        }
        assertThat(log.read(entries, last + 1)).isNull();
        assertThat(entries.configurations())
                .allMatch(index -> index % 10 == 0 && index >= first && index <= last)
                .hasSize((int) (last / 10 - (first - 1) / 10));
    }

    private List<Path> files() throws IOException {
        try (Stream<Path> files = Files.list(dir.resolve(SegmentedLog.DIRECTORY))) {
            return files.sorted().toList();
        }
    }

    private Path newest() throws IOException {
        return files().stream().filter(file -> file.toString().endsWith(".log")).toList().getLast();
    }

    @Test
    void recoversChangesAcrossSegments() throws Exception {
        append(ONE, 1, 50);
        append(TWO, 1, 30);
        log.truncateSuffix(log.entries(ONE), 45);
        append(ONE, 46, 60);
        log.truncatePrefix(log.entries(ONE), 21);
        log.reset(log.entries(TWO), 100);
        append(TWO, 100, 120);
        assertThat(files()).hasSizeGreaterThan(3);
        for (int i = 0; i < 3; i++) {
            assertEntries(ONE, 21, 60);
            assertEntries(TWO, 100, 120);
            assertThat(log.read(log.entries(ONE), 1)).isEqualTo(bytes(ONE, 1)); // still retained
            if (i == 0) {
                reopenKilled();
            } else {
                reopen();
            }
        }
    }

    @Test
    void acceptsAppendsLargerThanASegment() throws Exception {
        append(ONE, 1, 3);
        log.append(log.entries(ONE), entries(ONE, 4, 60), () -> {});
        append(ONE, 61, 62);
        byte[] large = new byte[1 << 20];
        Arrays.fill(large, (byte) 7);
        log.append(log.entries(TWO), List.of(new RaftLog.Entry(large, false)), () -> {});
        reopen();
        assertEntries(ONE, 1, 62);
        assertThat(log.read(log.entries(TWO), 1)).isEqualTo(large);
    }

    @Test
    void recyclesSegmentsAndIgnoresStaleRecords() throws Exception {
        append(TWO, 1, 1);
        for (int round = 0; round < 40; round++) {
            append(ONE, 10 * round + 1, 10 * round + 10);
            log.truncatePrefix(log.entries(ONE), 10 * round + 1);
            if (round % 7 == 0) {
                reopenKilled();
            }
            assertEntries(ONE, 10 * round + 1, 10 * round + 10);
        }
        assertThat(files()).hasSizeLessThan(12).allMatch(file -> file.toFile().length() == 4_096);
    }

    /** A partial block write would make the kernel read the block from disk first. */
    @Test
    void padsNewBlocksWithZeros() throws Exception {
        for (long index = 1; index <= 200; index++) {
            append(ONE, index, index);
            log.truncatePrefix(log.entries(ONE), index);
            Path newest = newest();
            int number = Integer.parseInt(newest.getFileName().toString().replace(".log", ""));
            try (SegmentReader bytes = new SegmentReader(number, newest)) {
                int end = 0;
                for (RecordHeader next = bytes.record(0); next != null; next = bytes.record(end)) {
                    end += next.sizeBytes();
                }
                assertThat(bytes.endOfData()).isLessThanOrEqualTo(end);
            }
        }
    }

    @Test
    void idleRegionDoesNotPinOldSegments() throws Exception {
        append(TWO, 1, 12);
        for (int i = 1; i < 500; i++) {
            append(ONE, i, i);
            if (i % 20 == 0) {
                log.truncatePrefix(log.entries(ONE), i);
            }
        }
        assertThat(files()).hasSizeLessThan(12);
        assertEntries(TWO, 1, 12);
        reopen();
        assertEntries(TWO, 1, 12);
    }

    /** A power loss can persist a later part of a write without an earlier part. */
    @Test
    void discardsRecordsAfterTornRecordPermanently() throws Exception {
        append(ONE, 1, 2);
        log.append(log.entries(ONE), entries(ONE, 3, 5), () -> {});
        log.close();
        byte[] bytes = Files.readAllBytes(newest());
        int third = at(bytes, 3);
        bytes[third + 100] ^= 1;
        Arrays.fill(
                bytes,
                end(bytes),
                end(bytes) + RecordHeader.HEADER_BYTES,
                (byte) 0); // erase SYNCED
        Files.write(newest(), bytes);
        log = SegmentedLog.open(dir, SEGMENT_BYTES);
        assertEntries(ONE, 1, 2);
        append(ONE, 3, 3);
        reopenKilled();
        assertEntries(ONE, 1, 3);
    }

    @Test
    void deletesUninitializedSegment() throws Exception {
        append(ONE, 1, 40);
        log.close();
        Path uninitialized =
                files().getFirst().resolveSibling("%010d.log".formatted(files().size() + 1));
        Files.copy(newest(), uninitialized);
        log = SegmentedLog.open(dir, SEGMENT_BYTES);
        assertThat(uninitialized).doesNotExist();
        assertEntries(ONE, 1, 40);
        append(ONE, 41, 60);
        reopen();
        assertEntries(ONE, 1, 60);
    }

    /**
     * Covers a process kill. After a power loss, the records of the last sync are not protected.
     */
    @Test
    @Tag("full")
    void neverReturnsWrongDataAfterBitFlip() throws Exception {
        int segmentBytes = SEGMENT_BYTES / 4;
        log.close();
        SegmentedLog.create(dir, segmentBytes);
        log = SegmentedLog.open(dir, segmentBytes);
        append(ONE, 1, 4);
        log.truncatePrefix(log.entries(ONE), 3);
        append(TWO, 1, 3);
        reopenKilled();
        log.close();
        assertThat(files()).hasSize(3);
        int detected = 0;
        for (Path file : files()) {
            byte[] intact = Files.readAllBytes(file);
            for (int at = 0; at < intact.length; at++) {
                byte[] corrupted = intact.clone();
                corrupted[at] ^= (byte) (1 << at % 8);
                Files.write(file, corrupted);
                try (SegmentedLog opened = SegmentedLog.open(dir, segmentBytes)) {
                    log = opened;
                    assertEntries(ONE, 3, 4);
                    assertEntries(TWO, 1, 3);
                } catch (DataCorruptionException e) {
                    assertThat(e).hasMessageContaining(dir.toString());
                    detected++;
                }
            }
            Files.write(file, intact);
        }
        assertThat(detected).isGreaterThan(7 * 200);
    }

    @Test
    void failsToOpenWhenSyncedRecordIsCorrupt() throws Exception {
        append(ONE, 1, 5);
        log.close();
        byte[] bytes = Files.readAllBytes(newest());
        Arrays.fill(bytes, end(bytes), end(bytes) + RecordHeader.HEADER_BYTES, (byte) 0);
        for (int index = 1; index <= 4; index++) {
            byte[] corrupted = bytes.clone();
            int at = at(bytes, index);
            corrupted[at + 50] ^= 1;
            Files.write(newest(), corrupted);
            assertThatThrownBy(() -> SegmentedLog.open(dir, SEGMENT_BYTES))
                    .isInstanceOf(DataCorruptionException.class)
                    .hasMessage(newest() + " is corrupt at " + at);
        }
    }

    @Test
    void failsToOpenWhenSegmentIsMissing() throws Exception {
        append(ONE, 1, 60);
        log.close();
        for (Path file : files().subList(0, files().size() - 1)) {
            byte[] bytes = Files.readAllBytes(file);
            Files.delete(file);
            assertThatThrownBy(() -> SegmentedLog.open(dir, SEGMENT_BYTES))
                    .isInstanceOf(DataCorruptionException.class);
            Files.write(file, bytes);
        }
        log = SegmentedLog.open(dir, SEGMENT_BYTES);
        assertEntries(ONE, 1, 60);
    }

    @Test
    void failsToReadEntryCorruptedAfterOpen() throws Exception {
        append(ONE, 1, 3);
        byte[] bytes = Files.readAllBytes(newest());
        bytes[at(bytes, 2) + 60] ^= 1;
        Files.write(newest(), bytes);
        assertThat(log.read(log.entries(ONE), 1)).isEqualTo(bytes(ONE, 1));
        assertThatThrownBy(() -> log.read(log.entries(ONE), 2))
                .isInstanceOf(DataCorruptionException.class)
                .hasMessageContaining("entry 2 of region 1")
                .hasMessageContaining("is corrupt");
    }

    @Test
    void regionsWriteAndReadConcurrently() throws Exception {
        int last = 200;
        try (ExecutorService threads = Executors.newThreadPerTaskExecutor(Thread::new)) {
            List<Future<?>> done = new ArrayList<>();
            for (int i = 1; i <= 6; i++) {
                RegionId region = new RegionId(i);
                done.add(
                        threads.submit(() -> {
                            for (int index = 1; index <= last; index++) {
                                append(region, index, index);
                                RegionLogIndex entries = log.entries(region);
                                long old = Math.max(entries.firstIndex(), index - 30);
                                assertThat(log.read(entries, old)).isEqualTo(bytes(region, old));
                                if (index % 40 == 0 && region.value() > 1) {
                                    log.truncatePrefix(entries, index - 9);
                                }
                            }
                            return null;
                        }));
            }
            for (Future<?> each : done) {
                each.get();
            }
        }
        reopenKilled();
        assertEntries(ONE, 1, last);
        IntStream.rangeClosed(2, 6).forEach(i -> assertEntries(new RegionId(i), last - 9, last));
    }

    @Test
    void toleratesThreadInterrupts() throws Exception {
        Thread writer = Thread.currentThread();
        Thread interrupter =
                Thread.ofPlatform()
                        .start(() -> {
                            while (!Thread.currentThread().isInterrupted()) {
                                writer.interrupt();
                                Thread.onSpinWait();
                            }
                        });
        try {
            for (int i = 1; i <= 300; i++) {
                append(ONE, i, i);
                assertThat(log.read(log.entries(ONE), i)).isEqualTo(bytes(ONE, i));
            }
        } finally {
            interrupter.interrupt();
            while (interrupter.isAlive()) {
                Thread.onSpinWait();
            }
        }
        assertThat(Thread.interrupted()).isTrue();
        reopen();
        assertEntries(ONE, 1, 300);
    }

    /** Returns the offset of an entry in the first segment file. */
    private static int at(byte[] file, long index) {
        return at(file, record -> record.kind() == Kind.ENTRY && record.index() == index);
    }

    private static int end(byte[] file) {
        return at(file, record -> record.kind() == Kind.SYNCED);
    }

    private static int at(byte[] file, Predicate<RecordHeader> wanted) {
        int at = 0;
        while (true) {
            RecordHeader record =
                    RecordHeader.decode(ByteBuffer.wrap(file), at, RecordHeader.position(1, at));
            if (record == null) {
                throw new AssertionError("no record at " + at);
            }
            if (wanted.test(record)) {
                return at;
            }
            at += record.sizeBytes();
        }
    }
}

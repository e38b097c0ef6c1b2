package io.flaredb.storage.raftlog.segment;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.fuzz.harness.FuzzFields;
import io.flaredb.fuzz.harness.FuzzTarget;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import io.flaredb.storage.raftlog.RegionLog;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.zip.CRC32C;

/**
 * Fuzzes the recovery of segment files. The log is reported as corrupt, or it accepts an append and
 * has the same content after it is reopened.
 *
 * <p>Each field of an input is one record, to which the target adds valid checksums: {@code [kind
 * u8][region u8][synced to u16][index u64][payload]}. A START record begins the next file. A field
 * of an unknown kind is written unchanged, like a torn write. The last record has no padding.
 */
public final class SegmentLogTarget implements FuzzTarget {
    private static final int SEGMENT_BYTES = 4_096;
    private static final int PREFIX_BYTES = 12;
    private static final int REGIONS = 3;

    /** Not 1, so that the log can refer to entries of a retired segment. */
    private static final int FIRST_SEGMENT = 2;

    private final Path directory;

    public SegmentLogTarget(Path directory) {
        this.directory = directory;
    }

    @Override
    public List<byte[]> seeds() {
        byte[] none = {};
        byte[] entry = "entry".getBytes(UTF_8);
        byte[] start = record(RecordHeader.Kind.START, 0, 0, none);
        byte[] first = record(RecordHeader.Kind.ENTRY, 1, 1, entry);
        byte[] state = record(RecordHeader.Kind.STATE, 1, 1, FuzzFields.u64(1, 1, 2));
        int firstSegmentBytes = RecordHeader.HEADER_BYTES + RecordHeader.sizeBytes(entry.length);
        return List.of(
                FuzzFields.join(
                        start,
                        first,
                        record(RecordHeader.Kind.CONFIGURATION, 1, 2, entry),
                        record(
                                RecordHeader.Kind.HARD_STATE,
                                1,
                                0,
                                new HardState(2, "1-1:0").encode()),
                        record(RecordHeader.Kind.TRUNCATE_PREFIX, 1, 2, none),
                        record(RecordHeader.Kind.TRUNCATE_SUFFIX, 1, 1, none),
                        record(RecordHeader.Kind.RESET, 2, 9, none),
                        record(RecordHeader.Kind.SYNCED, 0, 0, none)),
                FuzzFields.join(
                        start,
                        first,
                        record(RecordHeader.Kind.START, 1, firstSegmentBytes, none),
                        state),
                FuzzFields.join(
                        record(RecordHeader.Kind.START, 1, 0, none),
                        state,
                        record(RecordHeader.Kind.MOVED_CONFIGURATION, 1, 1, entry),
                        entry));
    }

    private static byte[] record(RecordHeader.Kind kind, int region, long index, byte[] payload) {
        return ByteBuffer.allocate(PREFIX_BYTES + payload.length)
                .put((byte) kind.ordinal())
                .put((byte) region)
                .putShort((short) 0)
                .putLong(index)
                .put(payload)
                .array();
    }

    /** Each record may copy an index of as many entries as the retired segment could hold. */
    @Override
    public long allocationLimit(byte[] input) {
        return FuzzTarget.super.allocationLimit(input)
                + (8L << 20) * FuzzFields.split(input, 0).size();
    }

    @Override
    public void run(byte[] input) throws Exception {
        writeSegments(input);
        SegmentedLog log;
        try {
            log = SegmentedLog.open(directory, SEGMENT_BYTES);
        } catch (DataCorruptionException e) {
            return;
        }
        List<Object> content;
        try (log) {
            log.log(new RegionId(1))
                    .append(List.of(new RaftLog.Entry(new byte[1], false)), () -> {});
            content = contentOf(log);
        }
        try (SegmentedLog reopened = SegmentedLog.open(directory, SEGMENT_BYTES)) {
            assertThat(contentOf(reopened)).isEqualTo(content);
        }
    }

    private void writeSegments(byte[] input) throws IOException {
        Path path = directory.resolve(SegmentedLog.DIRECTORY);
        SegmentDirectory.createOrClear(path);
        SegmentDirectory files = new SegmentDirectory(path, SEGMENT_BYTES);
        RecordHeader.Kind[] kinds = RecordHeader.Kind.values();
        ByteArrayOutputStream segment = new ByteArrayOutputStream();
        int number = FIRST_SEGMENT;
        int padding = 0;
        for (byte[] field : FuzzFields.split(input, 0)) {
            if (field.length < PREFIX_BYTES || Byte.toUnsignedInt(field[0]) >= kinds.length) {
                segment.writeBytes(field);
                padding = 0;
                continue;
            }
            RecordHeader.Kind kind = kinds[field[0]];
            if (kind == RecordHeader.Kind.START && segment.size() > 0) {
                Files.write(files.file(number++), segment.toByteArray());
                segment.reset();
            }
            ByteBuffer in = ByteBuffer.wrap(field);
            byte[] payload = Arrays.copyOfRange(field, PREFIX_BYTES, field.length);
            ByteBuffer header = ByteBuffer.allocate(RecordHeader.HEADER_BYTES);
            new RecordHeader(
                            kind,
                            payload.length,
                            in.getChar(2),
                            Math.floorMod(field[1], REGIONS),
                            in.getLong(4))
                    .encode(
                            RecordHeader.position(number, segment.size()),
                            payload,
                            header,
                            new CRC32C());
            segment.writeBytes(header.array());
            segment.writeBytes(payload);
            padding =
                    RecordHeader.sizeBytes(payload.length)
                            - RecordHeader.HEADER_BYTES
                            - payload.length;
            segment.writeBytes(new byte[padding]);
        }
        Files.write(
                files.file(number), Arrays.copyOf(segment.toByteArray(), segment.size() - padding));
    }

    private static List<Object> contentOf(SegmentedLog store) {
        List<Object> content = new ArrayList<>();
        for (int region = 0; region < REGIONS; region++) {
            RegionLog log = store.log(new RegionId(region));
            content.addAll(List.of(log.firstIndex(), log.hardState(), log.configurations()));
            for (long index = log.firstIndex(); index != log.lastIndex() + 1; index++) {
                content.add(Bytes.wrap(Objects.requireNonNull(log.read(index))));
            }
        }
        return content;
    }
}

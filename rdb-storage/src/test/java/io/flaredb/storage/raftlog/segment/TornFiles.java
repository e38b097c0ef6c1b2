package io.flaredb.storage.raftlog.segment;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import java.util.stream.Stream;

/**
 * The files of a {@link SegmentedLog} before a change, from which a power loss can be made that hit
 * it: of each sector the disk has what was there, or what was written, as chance has it.
 */
final class TornFiles {
    private static final int SECTOR_BYTES = 512;

    private final Path folder;
    private final Map<Object, byte[]> before =
            new HashMap<>(); // by what stays if a file is renamed

    TornFiles(Path folder) throws IOException {
        this.folder = folder;
        try (Stream<Path> files = Files.list(folder)) {
            for (Path file : files.toList()) {
                before.put(key(file), Files.readAllBytes(file));
            }
        }
    }

    private static Object key(Path file) throws IOException {
        return Files.getAttribute(file, "unix:ino");
    }

    /** Tears what was changed since, in a log that is closed. */
    void tear(Random random) throws IOException {
        try (Stream<Path> files = Files.list(folder)) {
            for (Path file : files.filter(each -> each.toString().endsWith(".log")).toList()) {
                byte[] now = Files.readAllBytes(file);
                byte[] old = new byte[now.length];
                byte[] known = before.getOrDefault(key(file), new byte[0]);
                System.arraycopy(known, 0, old, 0, Math.min(known.length, old.length));
                forgetMark(file, old, now);
                for (int at = 0; at < now.length; at += SECTOR_BYTES) {
                    if (random.nextBoolean()) {
                        int size = Math.min(SECTOR_BYTES, now.length - at);
                        System.arraycopy(old, at, now, at, size);
                    }
                }
                Files.write(file, now);
            }
        }
    }

    /** That all is durable was written when it was. */
    private static void forgetMark(Path file, byte[] old, byte[] now) {
        int number = Integer.parseInt(file.getFileName().toString().substring(0, 10));
        ByteBuffer bytes = ByteBuffer.wrap(now);
        int at = 0;
        RecordHeader record = RecordHeader.decode(bytes, at, RecordHeader.position(number, at));
        while (record != null && record.kind() != RecordHeader.Kind.SYNCED) {
            at += record.sizeBytes();
            record = RecordHeader.decode(bytes, at, RecordHeader.position(number, at));
        }
        if (record != null) {
            System.arraycopy(old, at, now, at, RecordHeader.HEAD_BYTES);
        }
    }
}

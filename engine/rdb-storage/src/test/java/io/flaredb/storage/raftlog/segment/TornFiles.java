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
 * Simulates a power loss during a write to a {@link SegmentedLog}. It copies the files before the
 * write; {@link #tear} then reverts a random subset of the sectors.
 */
final class TornFiles {
    private static final int SECTOR_BYTES = 512;

    private final Path directory;
    private final Map<Object, byte[]> before =
            new HashMap<>(); // keyed by inode, which survives a rename

    TornFiles(Path directory) throws IOException {
        this.directory = directory;
        try (Stream<Path> files = Files.list(directory)) {
            for (Path file : files.toList()) {
                before.put(key(file), Files.readAllBytes(file));
            }
        }
    }

    private static Object key(Path file) throws IOException {
        return Files.getAttribute(file, "unix:ino");
    }

    /** Reverts random sectors to their earlier content. The log must be closed. */
    void tear(Random random) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            for (Path file : files.filter(each -> each.toString().endsWith(".log")).toList()) {
                byte[] now = Files.readAllBytes(file);
                byte[] old = new byte[now.length];
                byte[] known = before.getOrDefault(key(file), new byte[0]);
                System.arraycopy(known, 0, old, 0, Math.min(known.length, old.length));
                revertSyncedMarker(file, old, now);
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

    /**
     * Reverts the SYNCED marker, which is written only after the interrupted sync would have
     * completed.
     */
    private static void revertSyncedMarker(Path file, byte[] old, byte[] now) {
        int number = Integer.parseInt(file.getFileName().toString().substring(0, 10));
        ByteBuffer bytes = ByteBuffer.wrap(now);
        int at = 0;
        RecordHeader record = RecordHeader.decode(bytes, at, RecordHeader.position(number, at));
        while (record != null && record.kind() != RecordHeader.Kind.SYNCED) {
            at += record.sizeBytes();
            record = RecordHeader.decode(bytes, at, RecordHeader.position(number, at));
        }
        if (record != null) {
            System.arraycopy(old, at, now, at, RecordHeader.HEADER_BYTES);
        }
    }
}

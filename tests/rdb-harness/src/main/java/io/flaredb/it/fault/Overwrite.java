package io.flaredb.it.fault;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.random.RandomGenerator;

/**
 * A write that replaced existing bytes of a file, as recorded by {@code syncwatch.c}.
 *
 * @param oldBytes the file that holds the previous contents
 * @param offset the offset of the first overwritten byte
 * @param startNanos the start time of the write on the system's monotonic clock
 */
record Overwrite(Path oldBytes, FileIdentity file, long offset, long startNanos) {
    /** The unit that a disk writes atomically. */
    private static final int SECTOR_BYTES = 512;

    /** Parses the name of a file of saved bytes. {@code syncwatch.c} documents the format. */
    static Overwrite of(Path oldBytes) {
        String[] fields = oldBytes.getFileName().toString().split(" ");
        return new Overwrite(
                oldBytes,
                FileIdentity.parse(fields),
                Long.parseLong(fields[3]),
                Long.parseLong(fields[4]));
    }

    /**
     * Restores the previous contents, except in sectors that are simulated to have reached the
     * disk. Never extends the file.
     *
     * @param channel the file, in which all later overwrites must already be undone
     * @param persistProbability the probability (0 to 1) that each sector of this write was
     *     persisted
     * @param persistedSectors the sectors persisted by later writes; this method adds to the set
     * @return the number of restored bytes
     */
    long undo(
            FileChannel channel,
            double persistProbability,
            BitSet persistedSectors,
            RandomGenerator random)
            throws IOException {
        ByteBuffer old = ByteBuffer.wrap(Files.readAllBytes(oldBytes));
        long end = Math.min(channel.size(), offset + old.capacity());
        long undone = 0;
        long next;
        for (long position = offset; position < end; position = next) {
            int sector = Math.toIntExact(position / SECTOR_BYTES);
            next = Math.min(end, (sector + 1L) * SECTOR_BYTES);
            if (random.nextDouble() < persistProbability) {
                persistedSectors.set(sector);
            }
            if (!persistedSectors.get(sector)) {
                int from = (int) (position - offset);
                undone += channel.write(old.slice(from, (int) (next - position)), position);
            }
        }
        return undone;
    }
}

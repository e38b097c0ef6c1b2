package io.flaredb.it.fault;

import io.flaredb.it.fault.SyncWatch.Durable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;

/**
 * Simulates a power loss by discarding unsynced data from the data directory of a killed process.
 * Renames and directory entries are treated as durable.
 *
 * <p>Killing a process does not test syncing, because its writes survive in the page cache.
 */
public enum PowerLoss {
    /** All unsynced bytes are lost. */
    CLEAN,
    /**
     * Some unsynced bytes survive: a random prefix of the bytes appended to each file, and none,
     * some or all sectors of each overwrite.
     */
    TORN,
    /**
     * Files have their new size, but each unsynced appended sector holds its data, zeros, or the
     * data of another such sector. Overwrites are torn.
     */
    SCATTERED;

    private static final int SECTOR_BYTES = 512;

    /** The number of affected files and discarded bytes. */
    public record LostData(int files, long bytes) {
        public LostData plus(LostData other) {
            return new LostData(files + other.files, bytes + other.bytes);
        }
    }

    /**
     * Discards unsynced data from every file under a directory. No process may have the files open.
     *
     * @param random used exactly once, so that its later values do not depend on the amount of
     *     unsynced data
     */
    public LostData simulate(Path directory, SyncWatch watch, RandomGenerator random)
            throws IOException {
        RandomGenerator localRandom = new Random(random.nextLong());
        Map<FileIdentity, Durable> durable = watch.durable();
        Map<FileIdentity, List<Overwrite>> overwrites = watch.overwrites();
        List<Path> files;
        try (Stream<Path> tree = Files.walk(directory)) {
            files = tree.filter(Files::isRegularFile).sorted().toList();
        }
        LostData lost = new LostData(0, 0);
        for (Path file : files) {
            FileIdentity identity = FileIdentity.of(file);
            long lostBytes =
                    simulate(
                            file,
                            durable.getOrDefault(identity, Durable.NOTHING),
                            overwrites.getOrDefault(identity, List.of()),
                            localRandom);
            if (lostBytes > 0) {
                lost = lost.plus(new LostData(1, lostBytes));
            }
        }
        return lost;
    }

    private long simulate(
            Path file, Durable durable, List<Overwrite> newestFirst, RandomGenerator random)
            throws IOException {
        try (FileChannel channel =
                FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            return discardAppends(channel, durable.bytes(), random)
                    + undo(channel, newestFirst, durable.untilNanos(), random);
        }
    }

    /** Returns the number of discarded bytes. */
    private long discardAppends(FileChannel channel, long durable, RandomGenerator random)
            throws IOException {
        long unsynced = Math.max(0, channel.size() - durable);
        return switch (this) {
            case CLEAN -> shorten(channel, unsynced);
            case TORN -> shorten(channel, random.nextLong(unsynced + 1));
            case SCATTERED -> scatter(channel, durable, random);
        };
    }

    private static long shorten(FileChannel channel, long bytes) throws IOException {
        channel.truncate(channel.size() - bytes);
        return bytes;
    }

    private static long scatter(FileChannel channel, long durable, RandomGenerator random)
            throws IOException {
        long size = channel.size();
        double lossProbability = random.nextDouble();
        long lost = 0;
        for (long at = durable, end; at < size; at = end) {
            end = Math.min(size, (at / SECTOR_BYTES + 1) * SECTOR_BYTES);
            if (random.nextDouble() < lossProbability) {
                ByteBuffer sector = ByteBuffer.allocate((int) (end - at));
                if (random.nextInt(4) == 0) {
                    long other = random.nextLong(durable, size) / SECTOR_BYTES * SECTOR_BYTES;
                    channel.read(sector, Math.max(durable, other));
                }
                lost += channel.write(sector.clear(), at);
            }
        }
        return lost;
    }

    /** Reverts unsynced overwrites and returns the number of restored bytes. */
    private long undo(
            FileChannel channel,
            List<Overwrite> newestFirst,
            long durableUntilNanos,
            RandomGenerator random)
            throws IOException {
        BitSet persistedSectors = new BitSet();
        long undone = 0;
        for (Overwrite overwrite : newestFirst) {
            if (overwrite.startNanos() >= durableUntilNanos) {
                double persistProbability =
                        switch (this) {
                            case CLEAN -> 0;
                            case TORN, SCATTERED -> random.nextInt(3) / 2.0; // 0, 0.5 or 1
                        };
                undone += overwrite.undo(channel, persistProbability, persistedSectors, random);
            }
            // The resulting contents count as durable, so a later power loss must not revert them.
            Files.delete(overwrite.oldBytes());
        }
        return undone;
    }
}

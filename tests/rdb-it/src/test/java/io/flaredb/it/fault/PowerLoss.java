package io.flaredb.it.fault;

import io.flaredb.it.fault.SyncWatch.Durable;
import java.io.IOException;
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
    TORN;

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
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
            return truncateAppends(channel, durable.bytes(), random)
                    + undo(channel, newestFirst, durable.untilNanos(), random);
        }
    }

    /** Truncates unsynced appends and returns the number of discarded bytes. */
    private long truncateAppends(FileChannel channel, long durable, RandomGenerator random)
            throws IOException {
        long unsynced = Math.max(0, channel.size() - durable);
        long kept =
                switch (this) {
                    case CLEAN -> 0;
                    case TORN -> random.nextLong(unsynced + 1);
                };
        channel.truncate(durable + kept);
        return unsynced - kept;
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
                            case TORN -> random.nextInt(3) / 2.0; // 0, 0.5 or 1
                        };
                undone += overwrite.undo(channel, persistProbability, persistedSectors, random);
            }
            // The resulting contents count as durable, so a later power loss must not revert them.
            Files.delete(overwrite.oldBytes());
        }
        return undone;
    }
}

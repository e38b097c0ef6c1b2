package io.flaredb.it.fault;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Records which data a process has made durable, through the {@code LD_PRELOAD} library {@code
 * syncwatch.c}. Use the same log for all processes that open a data directory, because synced data
 * stays durable across restarts.
 *
 * @param library the compiled library
 * @param log the file in which the preload library records syncs
 */
public record SyncWatch(Path library, Path log) {
    /** Compiles the preload library into a directory. Skips the test if there is no C compiler. */
    public static SyncWatch compile(Path directory) {
        PreloadLibrary.missingPrerequisite().ifPresent(Prerequisites::skipOrFail);
        Path library = PreloadLibrary.compile("syncwatch", directory);
        return new SyncWatch(library, directory.resolve("syncwatch.log"));
    }

    /** Returns a watch that shares the compiled library but uses a different log. */
    public SyncWatch loggingTo(Path otherLog) {
        return new SyncWatch(library, otherLog);
    }

    /** Returns the environment variables with which the watched process must be started. */
    public Map<String, String> environment() {
        return Map.of("LD_PRELOAD", library.toString(), "FLAREDB_SYNCWATCH_LOG", log.toString());
    }

    /** Like {@link #environment()}, but kills the process just before its n-th sync. */
    public Map<String, String> environmentKillingAt(int sync) {
        Map<String, String> environment = new HashMap<>(environment());
        environment.put("FLAREDB_SYNCWATCH_KILL_AT", Integer.toString(sync));
        return environment;
    }

    /** Like {@link #environment()}, but blocks all syncs while {@code file} exists. */
    public Map<String, String> environmentStallingWhile(Path file) {
        Map<String, String> environment = new HashMap<>(environment());
        environment.put("FLAREDB_SYNCWATCH_STALL", file.toString());
        return environment;
    }

    /**
     * The part of a file that survives a power loss.
     *
     * @param bytes the file size at the last sync
     * @param untilNanos overwrites that started before this monotonic clock time are durable
     */
    record Durable(long bytes, long untilNanos) {
        static final Durable NOTHING = new Durable(0, 0);

        /** Takes the maximum, because concurrent syncs can appear in the log in any order. */
        private Durable merge(Durable other) {
            return new Durable(
                    Math.max(bytes, other.bytes), Math.max(untilNanos, other.untilNanos));
        }
    }

    /** Returns the durable part of each file. Files that were never synced have no entry. */
    Map<FileIdentity, Durable> durable() throws IOException {
        Map<FileIdentity, Durable> durable = new HashMap<>();
        if (Files.exists(log)) {
            for (String line : Files.readAllLines(log)) {
                String[] fields = line.split(" ");
                durable.merge(
                        FileIdentity.parse(fields),
                        new Durable(Long.parseLong(fields[3]), Long.parseLong(fields[4])),
                        Durable::merge);
            }
        }
        return durable;
    }

    /**
     * Returns the overwrites of each file whose previous contents are still saved, newest first.
     */
    Map<FileIdentity, List<Overwrite>> overwrites() throws IOException {
        Path directory = log.resolveSibling(log.getFileName() + ".overwritten");
        if (!Files.exists(directory)) {
            return Map.of();
        }
        try (Stream<Path> files = Files.list(directory)) {
            return files.map(Overwrite::of)
                    .sorted(Comparator.comparingLong(Overwrite::startNanos).reversed())
                    .collect(Collectors.groupingBy(Overwrite::file));
        }
    }
}

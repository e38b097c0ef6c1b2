package io.flaredb.server.checkpoint;

import com.google.common.collect.Maps;
import com.google.common.collect.Sets;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.proto.meta.Region;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.datadir.DataDirectory;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a store's open disputes through a restart, also if the placement driver has not learned of
 * them. Each is a file with a {@link Region} that lists only the opposing peers. Thread-safe.
 */
public final class DisputeFiles implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DisputeFiles.class);
    private static final String PREFIX = "DISPUTE-";

    private final TaskScheduler scheduler;
    private final Path dataDir;
    private final Runnable checkDirectory;
    private final Map<Long, Region> stored = new ConcurrentHashMap<>();
    private final AtomicBoolean isQueued = new AtomicBoolean();
    private final LogRateLimiter failureLog = new LogRateLimiter();
    private volatile Map<Long, Region> latest = Map.of();

    @GuardedBy("this")
    private boolean closed;

    /**
     * Reads the files. The caller must have locked the directory.
     *
     * @param checkDirectory throws a {@link StorageException} if the directory has been replaced
     * @throws StorageException if a file cannot be read or is corrupt
     */
    public DisputeFiles(TaskScheduler scheduler, Path dataDir, Runnable checkDirectory) {
        this.scheduler = scheduler;
        this.dataDir = dataDir;
        this.checkDirectory = checkDirectory;
        for (Path path : DataDirectory.list(dataDir, PREFIX + "*[0-9]")) {
            Region dispute =
                    new ChecksummedFile(dataDir, String.valueOf(path.getFileName()), checkDirectory)
                            .read(Region::parseFrom, Region.getDefaultInstance());
            stored.put(dispute.getId(), dispute);
        }
    }

    public List<Region> stored() {
        return List.copyOf(stored.values());
    }

    /** Replaces the stored disputes in the background. The next call retries after a failure. */
    public void update(List<Region> disputes) {
        latest = Maps.uniqueIndex(disputes, Region::getId);
        if (!latest.equals(stored) && isQueued.compareAndSet(false, true)) {
            scheduler.platformThreads("disputes").execute(this::saveLatest);
        }
    }

    private synchronized void saveLatest() {
        isQueued.set(false);
        if (closed) {
            return;
        }
        Map<Long, Region> open = latest;
        try {
            for (Region dispute : open.values()) {
                if (!dispute.equals(stored.get(dispute.getId()))) {
                    fileOf(dispute.getId()).write(dispute);
                    stored.put(dispute.getId(), dispute);
                }
            }
            for (long regionId : List.copyOf(Sets.difference(stored.keySet(), open.keySet()))) {
                fileOf(regionId).delete();
                stored.remove(regionId);
            }
        } catch (StorageException e) {
            if (failureLog.isDue()) {
                LOG.warn("cannot record which replicas differ: {}", e.getMessage());
            }
        }
    }

    private ChecksummedFile fileOf(long regionId) {
        return new ChecksummedFile(
                dataDir, PREFIX + Long.toUnsignedString(regionId), checkDirectory);
    }

    /**
     * Finishes a pending write and prevents later ones. Call it before the directory is unlocked.
     */
    @Override
    public synchronized void close() {
        if (isQueued.get()) {
            saveLatest();
        }
        closed = true;
    }
}

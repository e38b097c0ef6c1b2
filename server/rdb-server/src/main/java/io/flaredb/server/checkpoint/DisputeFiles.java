package io.flaredb.server.checkpoint;

import io.flaredb.proto.meta.Region;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.datadir.DataDirectory;
import java.nio.file.Path;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Keeps a store's open disputes through a restart, also if the placement driver has not learned of
 * them. Each is a file with a {@link Region} that lists only the opposing peers. Not thread-safe.
 */
public final class DisputeFiles {
    private static final String PREFIX = "DISPUTE-";

    private final Path dataDir;
    private final Runnable checkDirectory;
    private final Map<Long, Region> stored = new HashMap<>();

    /**
     * Reads the files. The caller must have locked the directory.
     *
     * @param checkDirectory throws a {@link StorageException} if the directory has been replaced
     * @throws StorageException if a file cannot be read or is corrupt
     */
    public DisputeFiles(Path dataDir, Runnable checkDirectory) {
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

    /**
     * Replaces the stored disputes. New ones are durable on return.
     *
     * @throws StorageException if a file cannot be written
     */
    public void save(Collection<Region> disputes) {
        Map<Long, Region> ended = new HashMap<>(stored);
        for (Region dispute : disputes) {
            if (!dispute.equals(ended.remove(dispute.getId()))) {
                fileOf(dispute.getId()).write(dispute);
                stored.put(dispute.getId(), dispute);
            }
        }
        for (long regionId : ended.keySet()) {
            fileOf(regionId).delete();
            stored.remove(regionId);
        }
    }

    private ChecksummedFile fileOf(long regionId) {
        return new ChecksummedFile(
                dataDir, PREFIX + Long.toUnsignedString(regionId), checkDirectory);
    }
}

package io.flaredb.storage.snapshot;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionVariable;
import java.nio.file.Path;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;

/**
 * A snapshot of a region's replicated data, as SST files that another store can ingest.
 *
 * @param applyState the region's apply state at the time of the snapshot
 * @param files the files of each replicated column family, in ascending key order. A column family
 *     without entries may be absent
 */
public record SnapshotFiles(ApplyState applyState, Map<ColumnFamily, List<Path>> files) {
    public SnapshotFiles {
        if (!ColumnFamily.replicated().containsAll(files.keySet())) {
            throw new IllegalArgumentException(
                    "a snapshot may contain only replicated column families, but has "
                            + files.keySet());
        }
        Map<ColumnFamily, List<Path>> copy = new EnumMap<>(ColumnFamily.class);
        files.forEach((family, paths) -> copy.put(family, List.copyOf(paths)));
        files = Collections.unmodifiableMap(copy);
    }

    /** Returns this snapshot with {@link RegionVariable#UNCHECKED_COPY} set. */
    public SnapshotFiles asUnchecked() {
        return new SnapshotFiles(applyState.with(RegionVariable.UNCHECKED_COPY, 1), files);
    }

    /** Returns the files of one column family; the list may be empty. */
    public List<Path> of(ColumnFamily family) {
        return files.getOrDefault(family, List.of());
    }
}

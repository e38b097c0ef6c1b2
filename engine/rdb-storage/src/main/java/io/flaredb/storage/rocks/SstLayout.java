package io.flaredb.storage.rocks;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.LevelMetaData;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.SstFileMetaData;
import org.rocksdb.TableProperties;

/** The SST files of one column family at one point in time, by level. Immutable. */
final class SstLayout {
    /** Level 0 is ordered from newest to oldest, and the other levels are ordered by key. */
    private final List<List<SstFile>> levels = new ArrayList<>();

    /** The level into which RocksDB compacts level 0. */
    private final int baseLevel;

    SstLayout(RocksDB rocks, ColumnFamilyHandle family) throws RocksDBException {
        List<LevelMetaData> metadata = rocks.getColumnFamilyMetaData(family).levels();
        Map<String, TableProperties> properties = new HashMap<>();
        rocks.getPropertiesOfAllTables(family)
                .forEach((path, table) -> properties.put(Path.of(path).toString(), table));
        for (LevelMetaData level : metadata) {
            List<SstFile> files = new ArrayList<>();
            for (SstFileMetaData file : level.files()) {
                String path = Path.of(file.path(), file.fileName()).toString();
                TableProperties table = properties.get(path);
                if (table != null) { // otherwise a compaction has just replaced the file
                    files.add(new SstFile(path, level.level(), file, table));
                }
            }
            levels.add(files);
        }
        baseLevel = (int) rocks.getLongProperty(family, "rocksdb.base-level");
    }

    /** Returns all files. A file comes before every file that has older entries for its keys. */
    List<SstFile> files() {
        return levels.stream().flatMap(List::stream).toList();
    }

    /** Returns the input files of a job that compacts all of level 0. */
    List<SstFile> level0Job() {
        return levels.getFirst().isEmpty() ? List.of() : job(levels.getFirst(), baseLevel);
    }

    /** Returns the files whose entries may be deleted or overwritten by those of {@code file}. */
    List<SstFile> below(SstFile file) {
        List<SstFile> older = new ArrayList<>();
        if (file.level == 0) {
            List<SstFile> level0 = overlapping(0, file.firstKey, file.lastKey);
            older.addAll(level0.subList(level0.indexOf(file) + 1, level0.size()));
        }
        for (int level = file.level + 1; level < levels.size(); level++) {
            older.addAll(overlapping(level, file.firstKey, file.lastKey));
        }
        return older;
    }

    /**
     * Returns the input files of the jobs that compact the key range of {@code file}, one list per
     * job. A job also rewrites the parts of its files that are outside that range.
     */
    List<List<SstFile>> jobsFor(SstFile file) {
        List<List<SstFile>> jobs = new ArrayList<>();
        if (!overlapping(0, file.firstKey, file.lastKey).isEmpty()) {
            jobs.add(level0Job());
        }
        for (int level = 1; level < levels.size(); level++) {
            for (SstFile input : overlapping(level, file.firstKey, file.lastKey)) {
                jobs.add(job(List.of(input), level + 1));
            }
        }
        return jobs;
    }

    private List<SstFile> job(List<SstFile> inputs, int outputLevel) {
        List<SstFile> job = new ArrayList<>(inputs);
        if (outputLevel > 0 && outputLevel < levels.size()) {
            List<byte[]> bounds = new ArrayList<>();
            inputs.forEach(input -> Collections.addAll(bounds, input.firstKey, input.lastKey));
            bounds.sort(Arrays::compareUnsigned);
            job.addAll(overlapping(outputLevel, bounds.getFirst(), bounds.getLast()));
        }
        return job;
    }

    private List<SstFile> overlapping(int level, byte[] first, byte[] last) {
        List<SstFile> files = levels.get(level);
        if (level == 0) {
            return files.stream().filter(file -> file.overlaps(first, last)).toList();
        }
        int low = 0;
        for (int high = files.size(); low < high; ) {
            int middle = (low + high) >>> 1;
            if (files.get(middle).endsBefore(first)) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        return files.subList(low, files.size()).stream()
                .takeWhile(file -> file.overlaps(first, last))
                .toList();
    }
}

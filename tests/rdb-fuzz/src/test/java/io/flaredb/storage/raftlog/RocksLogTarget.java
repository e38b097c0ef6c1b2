package io.flaredb.storage.raftlog;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.fuzz.harness.FuzzFields;
import io.flaredb.fuzz.harness.FuzzTarget;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.datadir.DataDirectory;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;

/**
 * Fuzzes the keys and values of the Raft log in RocksDB. The fields of an input are the hard state,
 * the first index, the configuration indexes, and the index parts of entry keys. The log is
 * reported as corrupt, or its bounds are consistent.
 */
public final class RocksLogTarget implements FuzzTarget {
    private final DataDirectory directory;
    private final RaftLogStore store;
    private long regions;

    public RocksLogTarget(Path path) {
        directory = DataDirectory.lock(path);
        RaftLogStore.create(directory, STORAGE);
        store = RaftLogStore.open(directory, STORAGE);
    }

    @Override
    public List<byte[]> seeds() {
        return List.of(
                FuzzFields.join(
                        new HardState(2, "1-1:0").encode(),
                        FuzzFields.u64(2),
                        FuzzFields.u64(2, 3),
                        FuzzFields.u64(1),
                        FuzzFields.u64(2),
                        FuzzFields.u64(3)));
    }

    @Override
    public void run(byte[] input) throws DiskWriteException {
        List<byte[]> fields = FuzzFields.split(input, 3);
        RegionId region = new RegionId(++regions);
        List<byte[]> stateKeys =
                List.of(
                        LogKeys.hardState(region),
                        LogKeys.firstIndex(region),
                        LogKeys.configurations(region));
        List<byte[]> entryKeys =
                fields.stream()
                        .skip(stateKeys.size())
                        .map(index ->
                                ByteBuffer.allocate(LogKeys.PREFIX_BYTES + index.length)
                                        .putLong(region.value())
                                        .put(index)
                                        .array())
                        .toList();
        store.write(batch -> {
            for (int i = 0; i < stateKeys.size(); i++) {
                if (fields.get(i).length > 0) {
                    batch.put(store.state(), stateKeys.get(i), fields.get(i));
                }
            }
            for (byte[] key : entryKeys) {
                batch.put(store.entries(), key, new byte[1]);
            }
        });
        try {
            check(store.log(region));
        } catch (DataCorruptionException e) {
            // This is the documented rejection.
        }
    }

    private static void check(RegionLog log) {
        assertThat(log.firstIndex()).isNotZero();
        for (long index : log.configurations()) {
            assertThat(Long.compareUnsigned(index, log.firstIndex())).isNotNegative();
            assertThat(Long.compareUnsigned(index, log.lastIndex())).isNotPositive();
        }
        if (log.lastIndex() != log.firstIndex() - 1) {
            assertThat(log.read(log.lastIndex())).isNotNull();
        }
    }

    @Override
    public void close() {
        store.close();
        directory.close();
    }
}

package io.flaredb.storage.engine;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateValue;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.SegmentedLog;
import io.flaredb.storage.rocks.RocksStore;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.WriteBatch;

/**
 * The format of what a store keeps on disk, and the completion of its creation.
 *
 * <p>RocksDB creates column families one by one, so a crash can leave a store with some of them.
 * The format is written last: with it a missing column family is damage, without it a store that
 * never held anything.
 */
final class StoreFormat {
    static final int VERSION = 7;

    /** Terms and votes are in column family {@code raft_state}, from where they are taken over. */
    private static final int PREVIOUS = 6;

    private StoreFormat() {}

    /** Completes a new store or checks an existing one. */
    static void establish(Path folder, RocksStore database) {
        byte[] stored =
                database.missingFamilies().contains(ColumnFamily.RAFT_STATE)
                        ? null
                        : database.get(ColumnFamily.RAFT_STATE, StateKey.FORMAT.encode());
        if (stored == null) {
            create(folder, database);
            return;
        }
        int version = StateValue.toU32(StateKey.FORMAT, stored);
        if (version != VERSION && version != PREVIOUS) {
            throw new DataDirectoryUnusableException(
                    "data folder %s has format %s: this FlareDB reads formats %d and %d"
                            .formatted(
                                    folder, Integer.toUnsignedString(version), PREVIOUS, VERSION),
                    null);
        }
        refuseIfIncomplete(folder, database.missingFamilies());
        if (version == PREVIOUS) {
            write(folder, database, copyHardStates(folder, database));
        }
    }

    /** Begins anew if it is cut short. Returns the keys that have no meaning afterwards. */
    private static List<StateKey> copyHardStates(Path folder, RocksStore database) {
        List<StateKey> copied = new ArrayList<>();
        try (SegmentedLog log = SegmentedLog.open(folder, SegmentedLog.SEGMENT_BYTES);
                ReadOptions options = new ReadOptions();
                RocksIterator states = database.iterator(ColumnFamily.RAFT_STATE, options)) {
            for (states.seekToFirst(); states.isValid(); states.next()) {
                StateKey key = StateKey.decode(states.key());
                if (key.kind() == StateKey.Kind.HARD_STATE) {
                    HardState state = HardState.decode(ByteBuffer.wrap(states.value()));
                    log.save(log.entries(key.region()), state);
                    copied.add(key);
                }
            }
            database.checkEnd(states);
            return copied;
        } catch (RocksDBException e) {
            throw RocksErrors.onOpen(folder, e);
        }
    }

    private static void refuseIfIncomplete(Path folder, Set<ColumnFamily> missing) {
        if (!missing.isEmpty()) {
            throw new DataCorruptionException(
                    "data folder "
                            + folder
                            + " has lost the column family "
                            + missing.iterator().next().familyName(),
                    null);
        }
    }

    private static void create(Path folder, RocksStore database) {
        if (!database.isEmpty()) {
            throw new DataDirectoryUnusableException(
                    "data folder " + folder + " holds records that no FlareDB store has written",
                    null);
        }
        if (SegmentedLog.isInUse(folder)) { // it was a store, whose log must not be emptied
            throw new DataCorruptionException(
                    "data folder "
                            + folder
                            + " is damaged: it has logs of regions, but nothing else of them",
                    null);
        }
        database.missingFamilies().forEach(database::createFamily);
        SegmentedLog.create(folder, SegmentedLog.SEGMENT_BYTES);
        write(folder, database, List.of());
    }

    /**
     * @param replaced keys of {@code raft_state} that have no meaning any more
     */
    private static void write(Path folder, RocksStore database, List<StateKey> replaced) {
        ColumnFamilyHandle state = database.handle(ColumnFamily.RAFT_STATE);
        try (WriteBatch batch = new WriteBatch()) {
            for (StateKey key : replaced) {
                batch.delete(state, key.encode());
            }
            batch.put(state, StateKey.FORMAT.encode(), StateValue.ofU32(VERSION));
            database.write(batch);
        } catch (RocksDBException e) {
            throw RocksErrors.onOpen(folder, e);
        }
    }
}

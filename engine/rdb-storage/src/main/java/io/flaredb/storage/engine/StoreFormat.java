package io.flaredb.storage.engine;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateValue;
import io.flaredb.storage.rocks.IntactView;
import io.flaredb.storage.rocks.RocksDirectory;
import io.flaredb.storage.rocks.RocksOptionsFactory;
import io.flaredb.storage.rocks.RocksStore;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.ColumnFamilyOptions;
import org.rocksdb.DBOptions;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.Status;
import org.rocksdb.WriteBatch;

/**
 * The version of everything that a data directory stores. This class rejects the directories that
 * this release cannot open, and initializes new ones. The owner of an older directory migrates it,
 * and then calls {@link StorageEngine#raiseFormat}.
 *
 * <p>Every format has its version under {@link StateKey#FORMAT} in {@code raft_state}, so that any
 * release can name the format of any other. The version is read before the records of what was
 * synced are judged, because a newer format may have changed them.
 *
 * <p>RocksDB creates column families one at a time, so a crash can leave only some of them. The
 * format version is written last. A missing column family is corruption if the version is present,
 * and an interrupted creation if it is not.
 */
public final class StoreFormat {
    /** The newest format that this release knows. */
    public static final int VERSION = 20;

    /**
     * The format of the oldest release that serves beside this one. A directory has it from its
     * creation or migration until the cluster version rises, so that its node can go back.
     */
    public static final int BASELINE = 17;

    /** The first format whose releases all maintain the {@link LeaseKeyIndex}. */
    public static final int FIRST_WITH_LEASE_INDEX = 19;

    /** The format of the first release. All formats from it on open in place. */
    public static final int FIRST_RELEASED = 16;

    private static final int FIRST_WITH_BACKUPS = 12;

    /** Keeps RocksDB from opening all SST files to read one key. */
    private static final int MAX_OPEN_FILES = 20;

    private StoreFormat() {}

    /**
     * Checks that this release can open a directory. Only if it can, its torn writes are discarded.
     *
     * @throws DataDirectoryUnusableException if its format is too old or too new
     * @throws DataCorruptionException if synced data is damaged or missing
     */
    static void check(Path directory, DiskSpaceMonitor space) {
        if (!RocksDirectory.hasDatabase(directory)) {
            return;
        }
        byte[] stored;
        try (IntactView view = IntactView.of(directory, space::makeRoomForOpening)) {
            stored = readOffline(view.path());
        } catch (RocksDBException e) {
            RocksDirectory.verify(directory); // a damaged record is the clearer error
            throw RocksErrors.onOpen(directory, e);
        }
        if (stored != null) {
            requireSupported(directory, stored);
        }
        RocksDirectory.discardTornWrites(directory);
    }

    private static void requireSupported(Path directory, byte[] stored) {
        long version = Integer.toUnsignedLong(StateValue.toU32(StateKey.FORMAT, stored));
        if (version > VERSION) {
            throw new DataDirectoryUnusableException(
                    "data directory %s has format %d, which a newer release of FlareDB wrote; this release opens formats %d to %d. The directory is unchanged; open it with the newer release"
                            .formatted(directory, version, FIRST_RELEASED, VERSION));
        }
        if (version < FIRST_RELEASED) {
            throw new DataDirectoryUnusableException(
                    "data directory %s has format %d, but this release opens formats %d to %d. The directory is unchanged; %s"
                            .formatted(
                                    directory,
                                    version,
                                    FIRST_RELEASED,
                                    VERSION,
                                    adviceFor((int) version)));
        }
    }

    /** Returns how to carry the keys of an unreleased format over. */
    private static String adviceFor(int version) {
        String build =
                switch (version) {
                    case 7 -> "a build of commit a0fe3f69";
                    case 8, 9, 10 -> "a build of commit 793114d2";
                    case 13 -> "a build of commit 711fdddb";
                    default -> "the build that wrote it";
                };
        String steps =
                version < FIRST_WITH_BACKUPS
                        ? "save the output of 'flaredb raw scan' and 'flaredb cas scan', and load it into a new directory with 'flaredb import'"
                        : "run that build's 'flaredb backup create', and load the backup into a new directory with 'flaredb backup restore'";
        return "to carry its keys over, serve it with %s, %s; docs/how-to/migrate-early-formats.md has the commands"
                .formatted(build, steps);
    }

    /** Reads the version without the other column families, which differ between formats. */
    private static byte @Nullable [] readOffline(Path directory) throws RocksDBException {
        byte[] name = ColumnFamily.RAFT_STATE.nameBytes();
        // Without WAL tracking, a read-only open crashes if the MANIFEST tracks a WAL file.
        try (Options options = new Options();
                DBOptions database = RocksOptionsFactory.commonOptions(MAX_OPEN_FILES);
                ColumnFamilyOptions family = new ColumnFamilyOptions(options)) {
            List<byte[]> families = RocksDB.listColumnFamilies(options, directory.toString());
            if (families.isEmpty()) { // RocksDB reports an error in this way
                throw new RocksDBException(
                        "its MANIFEST cannot be read",
                        new Status(Status.Code.Corruption, Status.SubCode.None, null));
            }
            if (families.stream().noneMatch(each -> Arrays.equals(each, name))) {
                return null;
            }
            List<ColumnFamilyHandle> handles = new ArrayList<>();
            try (RocksDB rocks =
                            RocksDB.openReadOnly(
                                    database,
                                    directory.toString(),
                                    List.of(
                                            new ColumnFamilyDescriptor(
                                                    RocksDB.DEFAULT_COLUMN_FAMILY, family),
                                            new ColumnFamilyDescriptor(name, family)),
                                    handles);
                    ColumnFamilyHandle _ = handles.getFirst();
                    ColumnFamilyHandle state = handles.getLast()) {
                return rocks.get(state, StateKey.FORMAT.encode());
            }
        }
    }

    /**
     * Completes the creation of a new instance, or validates one that has passed {@link #check}.
     */
    static void establish(Path directory, RocksStore store) {
        Set<ColumnFamily> missing = store.missingFamilies();
        byte[] stored =
                missing.contains(ColumnFamily.RAFT_STATE)
                        ? null
                        : store.get(ColumnFamily.RAFT_STATE, StateKey.FORMAT.encode());
        try {
            if (stored == null) {
                create(directory, store);
            } else if (!missing.isEmpty()) {
                throw new DataCorruptionException(
                        "data directory %s has lost the column family %s"
                                .formatted(directory, missing.iterator().next().familyName()));
            }
        } catch (RocksDBException e) {
            throw RocksErrors.onOpen(directory, e);
        }
    }

    private static void create(Path directory, RocksStore store) throws RocksDBException {
        if (!store.isEmpty()) {
            throw new DataDirectoryUnusableException(
                    "data directory " + directory + " contains data that FlareDB did not write");
        }
        store.createFamilies(List.copyOf(store.missingFamilies()));
        try (WriteBatch batch = new WriteBatch()) {
            batch.put(
                    store.handle(ColumnFamily.RAFT_STATE),
                    StateKey.FORMAT.encode(),
                    StateValue.ofU32(BASELINE));
            store.writeThenSync(batch);
        }
    }
}

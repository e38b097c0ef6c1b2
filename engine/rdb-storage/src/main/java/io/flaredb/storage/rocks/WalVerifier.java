package io.flaredb.storage.rocks;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.rocks.LogFileReader.Excerpt;
import io.flaredb.storage.rocks.LogFileReader.Remainder;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Tells torn writes from damage in the WAL and MANIFEST files of a closed RocksDB instance.
 *
 * <p>The bytes of a defect do not show which it is. A power loss can leave any sectors of the
 * unsynced writes unwritten, and a disk can zero any synced sector. What differs is whether the
 * bytes were synced, which {@link WalWriter} records. The log ends at its first defect, and is
 * corrupt if it then lacks a write that is known to be synced.
 *
 * <p>If the last writer kept no such record, anything may have been synced. Only a defect that
 * looks like one unfinished last write is then accepted.
 */
final class WalVerifier {
    /** A write batch starts with [first sequence number u64 LE][count u32 LE]. */
    private static final int BATCH_HEADER_BYTES = 12;

    /** A sequence number has 56 bits. */
    private static final long SEQUENCE_MASK = (1L << 56) - 1;

    private final Path directory;
    private final SyncMark mark;
    private final List<TornTail> tails = new ArrayList<>();

    /** Whether the last writer recorded its syncs. */
    private boolean tracked;

    /** The position of the last write that is known to be synced. */
    private long synced;

    /** The last sequence number before the first defect. */
    private long recovered;

    private @Nullable TornTail firstDefect;
    private boolean looksUnfinished = true;
    private @Nullable TornTail manifestDamage;

    /** The part of a file from {@code offset} on, which RocksDB must not read. */
    record TornTail(Path file, long offset) {}

    private WalVerifier(Path directory) throws IOException {
        this.directory = directory;
        this.mark = SyncMark.read(directory);
        this.synced = mark.position();
    }

    /**
     * Returns the tails to cut off, in the order of their writes. Modifies nothing.
     *
     * @throws DataCorruptionException if synced data is damaged or missing
     */
    static List<TornTail> verify(Path directory) throws IOException {
        WalVerifier verifier = read(directory);
        verifier.requireSyncedData();
        return verifier.tails;
    }

    /** Returns the tails like {@link #verify}, but also those that are damage. */
    static List<TornTail> findDefects(Path directory) throws IOException {
        return read(directory).tails;
    }

    private static WalVerifier read(Path directory) throws IOException {
        WalVerifier verifier = new WalVerifier(directory);
        verifier.readWals(verifier.readManifest());
        return verifier;
    }

    private ManifestSummary readManifest() throws IOException {
        Path file = currentManifest();
        if (file == null) {
            return ManifestSummary.UNKNOWN;
        }
        tracked = RocksDirectory.fileNumber(file) == mark.manifestNumber();
        try (LogFileReader reader = new LogFileReader(file)) {
            ManifestSummary summary = ManifestSummary.read(reader);
            Remainder rest = reader.remainder();
            boolean isReadable = rest == Remainder.NONE || rest == Remainder.SHORT_RECORD;
            TornTail tail = new TornTail(file, reader.intactBytes());
            if (tracked
                    ? tail.offset() < mark.manifestBytes()
                    : !isReadable && rest != Remainder.ZEROS) {
                manifestDamage = tail;
            }
            if (!isReadable) {
                tails.add(tail);
            }
            return summary;
        }
    }

    private @Nullable Path currentManifest() throws IOException {
        if (!RocksDirectory.hasCurrentFile(directory)) {
            return null;
        }
        String name = Files.readString(directory.resolve(RocksDirectory.CURRENT), ISO_8859_1);
        return DataDirectory.list(directory, ManifestSummary.PREFIX + "[0-9]*").stream()
                .filter(file -> name.equals(file.getFileName() + "\n"))
                .findAny()
                .orElse(null);
    }

    private void readWals(ManifestSummary manifest) throws IOException {
        recovered = manifest.flushedSequence();
        List<Path> files =
                DataDirectory.list(directory, "*.log").stream()
                        .filter(file -> RocksDirectory.fileNumber(file) >= manifest.firstLiveWal())
                        .sorted(Comparator.comparingLong(RocksDirectory::fileNumber))
                        .toList();
        for (Path file : files) {
            try (LogFileReader reader = new LogFileReader(file)) {
                if (firstDefect == null) {
                    readRecords(file, reader);
                } else if (reader.size() > 0) {
                    looksUnfinished = false;
                    tails.add(new TornTail(file, 0));
                    reader.forEachFragment(0, this::readStamp);
                }
            }
        }
    }

    private void requireSyncedData() {
        if (manifestDamage != null) {
            throw damaged(manifestDamage);
        }
        if (firstDefect != null && synced > recovered) {
            throw damaged(firstDefect);
        }
        if (firstDefect != null && !tracked && !looksUnfinished) {
            throw new DataCorruptionException(
                    damaged(firstDefect).getMessage()
                            + ". It is unknown whether it was synced; if an earlier release ran last and lost power, start that release once");
        }
        if (synced > recovered) {
            throw new DataCorruptionException(
                    ("data directory %s is corrupt: its WAL ends at sequence number %d, but %d was"
                                    + " synced")
                            .formatted(directory, recovered, synced));
        }
    }

    private void readRecords(Path file, LogFileReader reader) throws IOException {
        for (Excerpt record = reader.next(); record != null; record = reader.next()) {
            WalStamp stamp = readStamp(record.tail());
            if (stamp != null && stamp.previous() > recovered) { // a whole record is missing
                endAt(new TornTail(file, record.offset()), Remainder.OTHER, reader);
                return;
            }
            ByteBuffer batch = record.head();
            if (batch.limit() >= BATCH_HEADER_BYTES && batch.getInt(Long.BYTES) > 0) {
                recovered = (batch.getLong(0) & SEQUENCE_MASK) + batch.getInt(Long.BYTES) - 1;
            }
        }
        Remainder rest = reader.remainder();
        if (rest != Remainder.NONE) {
            endAt(new TornTail(file, reader.intactBytes()), rest, reader);
        }
    }

    private void endAt(TornTail defect, Remainder rest, LogFileReader reader) throws IOException {
        firstDefect = defect;
        // RocksDB writes an empty batch while it opens, before the run is recorded.
        boolean holdsNoWrite = reader.size() <= LogFileReader.HEADER_BYTES + BATCH_HEADER_BYTES;
        looksUnfinished = rest != Remainder.OTHER || holdsNoWrite;
        if (rest != Remainder.SHORT_RECORD) {
            tails.add(defect);
        }
        reader.forEachFragment(defect.offset(), this::readStamp);
    }

    private @Nullable WalStamp readStamp(ByteBuffer payload) {
        WalStamp stamp = WalStamp.find(payload, mark);
        if (stamp != null) {
            tracked = true;
            synced = Math.max(synced, stamp.synced());
        }
        return stamp;
    }

    private static DataCorruptionException damaged(TornTail defect) {
        return new DataCorruptionException(
                "%s is corrupt: the record at offset %d is damaged or missing"
                        .formatted(defect.file(), defect.offset()));
    }
}

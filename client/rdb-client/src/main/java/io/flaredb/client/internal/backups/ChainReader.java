package io.flaredb.client.internal.backups;

import com.google.common.collect.AbstractIterator;
import com.google.protobuf.ByteString;
import io.flaredb.client.CorruptionException;
import io.flaredb.proto.backup.BackupRecord;
import io.flaredb.proto.kv.BackupEntry;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.PriorityQueue;
import java.util.Queue;
import org.jspecify.annotations.Nullable;

/**
 * Merges the records of a chain into the entries of its newest backup, in {@link #ORDER}. Not
 * thread-safe.
 */
final class ChainReader extends AbstractIterator<BackupEntry> implements AutoCloseable {
    /** Raw keys come first, then CAS keys, then the entries of extensions. */
    static final Comparator<BackupEntry> ORDER =
            Comparator.comparing(BackupEntry::getExtension)
                    .thenComparing(entry -> entry.getVersion() != 0)
                    .thenComparing(
                            BackupEntry::getKey, ByteString.unsignedLexicographicalComparator());

    /** The next record of the backup at {@code position} in the chain. */
    private record Head(BackupRecord.Kind kind, BackupEntry entry, int position, int fileIndex) {}

    private final BackupChain chain;
    private final List<DataFileReader> readers;
    private final Queue<Head> heads =
            new PriorityQueue<>(
                    Comparator.comparing(Head::entry, ORDER).thenComparingInt(Head::position));
    private int started;
    private @Nullable Head last;

    ChainReader(BackupChain chain) {
        this.chain = chain;
        this.readers = chain.backups().stream().map(DataFileReader::new).toList();
    }

    /** Returns the size of an entry's key and value. */
    static int sizeOf(BackupEntry entry) {
        return entry.getKey().size() + entry.getValue().size();
    }

    @Override
    protected @Nullable BackupEntry computeNext() {
        while (started < readers.size()) {
            advance(started++);
        }
        while (!heads.isEmpty()) {
            BackupEntry entry = mergeNextKey();
            if (entry != null) {
                return entry;
            }
        }
        return endOfData();
    }

    /**
     * Applies the records of the lowest key from oldest to newest. Returns null if it is deleted.
     */
    private @Nullable BackupEntry mergeNextKey() {
        BackupEntry entry = null;
        Head head;
        do {
            head = heads.remove();
            last = head;
            entry = apply(head, entry);
            advance(head.position());
        } while (!heads.isEmpty() && ORDER.compare(heads.element().entry(), head.entry()) == 0);
        return entry;
    }

    private @Nullable BackupEntry apply(Head head, @Nullable BackupEntry older) {
        if (head.kind() == BackupRecord.Kind.PUT) {
            return head.entry();
        }
        if (older == null) {
            throw corrupt("a record does not match the base");
        }
        return head.kind() == BackupRecord.Kind.DELETE
                ? null
                : head.entry().toBuilder().setValue(older.getValue()).build();
    }

    private void advance(int position) {
        DataFileReader reader = readers.get(position);
        BackupRecord record = reader.next();
        if (record != null) {
            heads.add(new Head(record.getKind(), record.getEntry(), position, reader.fileIndex()));
        }
    }

    /** Blames the file of the last entry, unless a damaged file explains the problem. */
    CorruptionException corrupt(String reason) {
        checkChecksums();
        Head head = Objects.requireNonNull(last);
        return BackupErrors.corrupt(
                chain.backups().get(head.position()).dataFile(head.fileIndex()), reason);
    }

    /** Throws if a file that is being read is damaged. No entry can be read afterward. */
    void checkChecksums() {
        readers.forEach(DataFileReader::checkChecksum);
    }

    @Override
    public void close() {
        readers.forEach(DataFileReader::close);
    }
}

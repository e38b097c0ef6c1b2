package io.flaredb.client.internal.backups;

import io.flaredb.proto.backup.BackupRecord;
import io.flaredb.proto.kv.BackupEntry;
import java.io.IOException;

/**
 * Compares the entries of a snapshot with those of a base, and writes the differences. A full
 * backup has an empty base. Not thread-safe.
 */
final class DeltaWriter {
    private final ChainReader base;
    private final BackupWriter out;

    DeltaWriter(ChainReader base, BackupWriter out) {
        this.base = base;
        this.out = out;
    }

    /** Adds the next entry in {@link ChainReader#ORDER}. */
    void add(BackupEntry entry) throws IOException {
        while (base.hasNext() && ChainReader.ORDER.compare(base.peek(), entry) < 0) {
            appendWithoutValue(BackupRecord.Kind.DELETE, base.next());
        }
        BackupEntry older =
                base.hasNext() && ChainReader.ORDER.compare(base.peek(), entry) == 0
                        ? base.next()
                        : null;
        if (older == null
                || !older.getValue()
                        .asReadOnlyByteBuffer()
                        .equals(entry.getValue().asReadOnlyByteBuffer())) {
            out.append(BackupRecord.newBuilder().setEntry(entry).build());
        } else if (older.getVersion() != entry.getVersion()
                || older.getTtlMs() != entry.getTtlMs()) {
            appendWithoutValue(BackupRecord.Kind.KEEP_VALUE, entry);
        }
    }

    /** Deletes the keys of the base that follow the last entry. */
    void finish() throws IOException {
        while (base.hasNext()) {
            appendWithoutValue(BackupRecord.Kind.DELETE, base.next());
        }
    }

    private void appendWithoutValue(BackupRecord.Kind kind, BackupEntry entry) throws IOException {
        out.append(
                BackupRecord.newBuilder()
                        .setKind(kind)
                        .setEntry(entry.toBuilder().clearValue())
                        .build());
    }
}

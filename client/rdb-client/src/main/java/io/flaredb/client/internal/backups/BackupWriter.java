package io.flaredb.client.internal.backups;

import com.google.common.hash.Hashing;
import com.google.protobuf.CodedOutputStream;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.backup.BackupStorage;
import io.flaredb.proto.backup.BackupFile;
import io.flaredb.proto.backup.BackupManifest;
import io.flaredb.proto.backup.BackupRecord;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.NotDirectoryException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.zip.Deflater;
import java.util.zip.GZIPOutputStream;
import org.jspecify.annotations.Nullable;

/**
 * Writes the files of a new backup. Closing it before {@link #commit} deletes them. It holds one
 * data file in memory, so that the storage can retry a write. Not thread-safe.
 *
 * <p>The first file claims the location, and proves that it is writable. Some object stores let two
 * writers create the same file, so the names of the data files also contain the backup's ID. A
 * manifest therefore never refers to the data of another writer.
 */
final class BackupWriter implements AutoCloseable {
    /** The uncompressed size at which a data file ends. */
    static final int FILE_BYTES = 8 << 20;

    private static final int BUFFER_BYTES = 64 << 10;

    private final BackupStorage storage;
    private final long id;
    private final int fileBytes;
    private final Deque<String> written = new ArrayDeque<>(); // newest first
    private final List<BackupFile> files = new ArrayList<>();
    private final ByteArrayOutputStream compressed = new ByteArrayOutputStream();
    private @Nullable DataFile current;

    private record DataFile(OutputStream gzip, CodedOutputStream records) {}

    /**
     * Claims an empty location.
     *
     * @param fileBytes at most {@link #FILE_BYTES}
     */
    BackupWriter(BackupStorage storage, long id, int fileBytes) throws IOException {
        this.storage = storage;
        this.id = id;
        this.fileBytes = fileBytes;
        try {
            if (!StoredBackup.isEmpty(storage)) {
                throw notEmpty();
            }
            storage.create(StoredBackup.CLAIM, StoredBackup.claim(id));
        } catch (FileAlreadyExistsException | NotDirectoryException e) {
            throw notEmpty();
        }
        written.push(StoredBackup.CLAIM);
    }

    private RequestRejectedException notEmpty() {
        return new RequestRejectedException(
                "%s exists and is not an empty directory or prefix; choose a new one for the backup"
                        .formatted(storage.location()));
    }

    void append(BackupRecord record) throws IOException {
        if (current == null) {
            OutputStream gzip = new FastGzipStream(compressed);
            current = new DataFile(gzip, CodedOutputStream.newInstance(gzip, BUFFER_BYTES));
        }
        current.records().writeMessageNoTag(record);
        if (current.records().getTotalBytesWritten() >= fileBytes) {
            finishFile();
        }
    }

    private void finishFile() throws IOException {
        if (current == null) {
            return;
        }
        current.records().flush();
        current.gzip().close();
        current = null;
        byte[] content = compressed.toByteArray();
        compressed.reset();

        String name = StoredBackup.dataFileName(id, files.size());
        written.push(name);
        storage.write(name, content);
        files.add(
                BackupFile.newBuilder()
                        .setSizeBytes(content.length)
                        .setCrc32C(Hashing.crc32c().hashBytes(content).asInt())
                        .build());
    }

    /** Writes the last data file, and then the manifest, to which it adds the ID and the files. */
    StoredBackup commit(BackupManifest.Builder description) throws IOException {
        finishFile();
        StoredBackup backup =
                new StoredBackup(
                        storage,
                        ManifestCodec.FORMAT,
                        description.setId(id).addAllFiles(files).build());
        backup.checkSizes(); // a cleanup job may have deleted files of the incomplete backup
        backup.checkClaim();
        try {
            storage.create(StoredBackup.MANIFEST, ManifestCodec.encode(backup.manifest()));
        } catch (FileAlreadyExistsException e) {
            throw notEmpty();
        } catch (UnavailableException e) {
            written.clear(); // the manifest may exist, and then needs them
            throw new OutcomeUnknownException(
                    "the backup may or may not be complete; verify it: " + e.getMessage(), e);
        }
        written.clear();
        return backup;
    }

    @Override
    public void close() throws IOException {
        if (current != null) {
            current.gzip().close();
        }
        for (String name : written) {
            storage.delete(name);
        }
    }

    private static final class FastGzipStream extends GZIPOutputStream {
        FastGzipStream(OutputStream out) throws IOException {
            super(out, BUFFER_BYTES);
            def.setLevel(Deflater.BEST_SPEED);
        }
    }
}

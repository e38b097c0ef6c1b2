package io.flaredb.client.internal.backups;

import com.google.common.io.ByteStreams;
import com.google.common.io.Closeables;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.ExtensionRegistryLite;
import com.google.protobuf.InvalidProtocolBufferException;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.CorruptionException;
import io.flaredb.proto.backup.BackupRecord;
import io.flaredb.proto.kv.BackupEntry;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.util.zip.CRC32C;
import java.util.zip.CheckedInputStream;
import java.util.zip.GZIPInputStream;
import java.util.zip.ZipException;
import org.jspecify.annotations.Nullable;

/**
 * Reads the records of one backup, and checks their order and each file's checksum. Not
 * thread-safe.
 */
final class DataFileReader implements AutoCloseable {
    private static final int BUFFER_BYTES = 64 << 10;
    private static final int MAX_RECORD_BYTES = SizeLimits.MAX_BATCH_BYTES;

    /** Bounds the decompression of a forged file. */
    private static final int MAX_FILE_BYTES = BackupWriter.FILE_BYTES + MAX_RECORD_BYTES;

    private final StoredBackup backup;
    private final CRC32C crc = new CRC32C();
    private int index = -1;
    private @Nullable BackupEntry previous;
    private InputStream file = InputStream.nullInputStream();
    private InputStream decompressed = InputStream.nullInputStream();
    private CodedInputStream records = CodedInputStream.newInstance(new byte[0]);

    DataFileReader(StoredBackup backup) {
        this.backup = backup;
    }

    /** Returns the next record, or null after the last one. */
    @Nullable BackupRecord next() {
        try {
            while (records.isAtEnd()) {
                if (index >= 0) {
                    finishFile();
                }
                if (index + 1 == backup.manifest().getFilesCount()) {
                    return null;
                }
                openNextFile();
            }
            records.resetSizeCounter();
            BackupRecord record =
                    records.readMessage(
                            BackupRecord.parser(), ExtensionRegistryLite.getEmptyRegistry());
            if (isUnknown(record)) {
                checkChecksum();
                throw BackupErrors.newer(
                        backup.dataFile(index), "a record has an unknown field or kind");
            }
            if (previous != null && ChainReader.ORDER.compare(previous, record.getEntry()) >= 0) {
                throw corrupt("its records are not in key order");
            }
            previous = record.getEntry();
            return record;
        } catch (InvalidProtocolBufferException e) {
            throw corrupt("a record cannot be parsed");
        } catch (ZipException | EOFException e) {
            throw corrupt("it cannot be decompressed");
        } catch (IOException e) {
            throw BackupErrors.cannotRead(backup.dataFile(index), e);
        }
    }

    private static boolean isUnknown(BackupRecord record) {
        return record.getKind() == BackupRecord.Kind.UNRECOGNIZED
                || record.getUnknownFields().getSerializedSize() > 0
                || record.getEntry().getUnknownFields().getSerializedSize() > 0;
    }

    private void finishFile() throws IOException {
        if (decompressed.read() >= 0) {
            throw corrupt("it decompresses to more than " + MAX_FILE_BYTES + " bytes");
        }
        checkChecksum();
    }

    /** Skips the rest of the current file, and throws if the file is damaged. */
    void checkChecksum() {
        if (index < 0) {
            return;
        }
        try {
            ByteStreams.exhaust(file);
        } catch (IOException e) {
            throw BackupErrors.cannotRead(backup.dataFile(index), e);
        }
        backup.checkChecksum(index, crc);
    }

    /** Returns the number of the file that has the last record. */
    int fileIndex() {
        return index;
    }

    private void openNextFile() throws IOException {
        close();
        crc.reset();
        file = new CheckedInputStream(backup.readDataFile(++index), crc);
        decompressed = backup.isCompressed() ? new GZIPInputStream(file, BUFFER_BYTES) : file;
        records =
                CodedInputStream.newInstance(
                        backup.isCompressed()
                                ? ByteStreams.limit(decompressed, MAX_FILE_BYTES)
                                : file,
                        BUFFER_BYTES);
        records.setSizeLimit(MAX_RECORD_BYTES);
    }

    private CorruptionException corrupt(String reason) {
        checkChecksum();
        return BackupErrors.corrupt(backup.dataFile(index), reason);
    }

    @Override
    public void close() {
        Closeables.closeQuietly(decompressed);
        Closeables.closeQuietly(file);
    }
}

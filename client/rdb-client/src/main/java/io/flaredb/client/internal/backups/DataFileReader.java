package io.flaredb.client.internal.backups;

import com.google.common.io.Closeables;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.ExtensionRegistryLite;
import com.google.protobuf.InvalidProtocolBufferException;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.CorruptionException;
import io.flaredb.proto.backup.BackupRecord;
import io.flaredb.proto.kv.BackupEntry;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.util.zip.CRC32C;
import java.util.zip.CheckedInputStream;
import org.jspecify.annotations.Nullable;

/**
 * Reads the records of one backup. It checks each file's checksum again, in case the file has
 * changed since its verification. Not thread-safe.
 */
final class DataFileReader implements AutoCloseable {
    private static final int BUFFER_BYTES = 64 << 10;
    private static final int MAX_RECORD_BYTES = SizeLimits.MAX_BATCH_BYTES;

    private final StoredBackup backup;
    private final CRC32C crc = new CRC32C();
    private int index = -1;
    private @Nullable BackupEntry previous;
    private InputStream file = InputStream.nullInputStream();
    private CodedInputStream records = CodedInputStream.newInstance(new byte[0]);

    DataFileReader(StoredBackup backup) {
        this.backup = backup;
    }

    /** Returns the next record, or null after the last one. */
    @Nullable BackupRecord next() {
        try {
            while (records.isAtEnd()) {
                if (index >= 0) {
                    backup.checkChecksum(index, crc);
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
            if (previous != null && ChainReader.ORDER.compare(previous, record.getEntry()) >= 0) {
                throw corrupt("its records are not in key order");
            }
            previous = record.getEntry();
            return record;
        } catch (InvalidProtocolBufferException e) {
            throw corrupt("a record cannot be parsed");
        } catch (IOException e) {
            throw BackupErrors.cannotRead(backup.dataFile(index), e);
        }
    }

    private void openNextFile() throws IOException {
        file.close();
        crc.reset();
        file = Files.newInputStream(backup.dataFile(++index));
        records = CodedInputStream.newInstance(new CheckedInputStream(file, crc), BUFFER_BYTES);
        records.setSizeLimit(MAX_RECORD_BYTES);
    }

    CorruptionException corrupt(String reason) {
        return BackupErrors.corrupt(backup.dataFile(index), reason);
    }

    @Override
    public void close() {
        Closeables.closeQuietly(file);
    }
}

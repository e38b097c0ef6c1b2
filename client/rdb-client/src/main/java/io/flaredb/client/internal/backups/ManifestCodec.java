package io.flaredb.client.internal.backups;

import com.google.common.hash.Hashing;
import com.google.protobuf.InvalidProtocolBufferException;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.backup.BackupStorage;
import io.flaredb.proto.backup.BackupManifest;
import java.nio.ByteBuffer;

/**
 * Encodes and decodes a manifest file: {@code ["FLAREBAK"][u32 format][BackupManifest][u32 CRC32C
 * of all before]}. Every format keeps this frame, so that a newer one is not taken for corruption.
 */
final class ManifestCodec {
    /** Enough for the largest access policy and for 16 TiB of data. */
    static final int MAX_BYTES = 32 << 20;

    private static final long MAGIC = 0x464c41524542414bL;

    /** "FLAREENC", with which the files of {@code rdb-backup-encryption} start. */
    private static final long ENCRYPTED_MAGIC = 0x464c415245454e43L;

    /** Its data files are not compressed, and their names lack the backup's ID. */
    static final int UNCOMPRESSED_FORMAT = 1;

    static final int FORMAT = 2;

    private static final int HEADER_BYTES = Long.BYTES + Integer.BYTES;

    private ManifestCodec() {}

    static byte[] encode(BackupManifest manifest) {
        ByteBuffer out =
                ByteBuffer.allocate(HEADER_BYTES + manifest.getSerializedSize() + Integer.BYTES);
        out.putLong(MAGIC).putInt(FORMAT).put(manifest.toByteArray());
        return out.putInt(checksum(out.array(), out.position())).array();
    }

    static StoredBackup decode(BackupStorage storage, String file, byte[] content) {
        ByteBuffer in = ByteBuffer.wrap(content);
        int end = content.length - Integer.BYTES;
        if (end >= HEADER_BYTES && in.getLong(0) == ENCRYPTED_MAGIC) {
            throw new RequestRejectedException(
                    "backup file %s is encrypted; pass its key with --key-file, or in Java with EncryptedBackupStorage"
                            .formatted(file));
        }
        if (end < HEADER_BYTES || in.getLong() != MAGIC) {
            throw BackupErrors.corrupt(file, "it has no manifest header");
        }
        if (in.getInt(end) != checksum(content, end)) {
            throw BackupErrors.corrupt(file, "its checksum does not match");
        }
        int format = in.getInt();
        if (Integer.compareUnsigned(format, FORMAT) > 0) {
            throw BackupErrors.newer(
                    file,
                    "it has format %s, but this release reads formats up to %d"
                            .formatted(Integer.toUnsignedString(format), FORMAT));
        }
        if (format == 0) {
            throw BackupErrors.corrupt(file, "it has format 0");
        }
        try {
            BackupManifest manifest = BackupManifest.parseFrom(in.limit(end));
            if (manifest.getUnknownFields().getSerializedSize() > 0) {
                throw BackupErrors.newer(file, "it has an unknown field");
            }
            manifest.getNamespacesList()
                    .forEach(each -> Namespace.of(each.getType(), each.getName()));
            return new StoredBackup(storage, format, manifest);
        } catch (IllegalArgumentException e) {
            throw BackupErrors.corrupt(file, "it has an invalid key space name");
        } catch (InvalidProtocolBufferException e) {
            throw BackupErrors.corrupt(file, "it cannot be parsed");
        }
    }

    private static int checksum(byte[] content, int size) {
        return Hashing.crc32c().hashBytes(content, 0, size).asInt();
    }
}

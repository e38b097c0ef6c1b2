package io.flaredb.server.checkpoint;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.MessageLite;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.datadir.UninterruptibleFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.zip.CRC32C;

/**
 * A file in a store's data directory that contains {@code [CRC-32C u32 BE][protobuf message]} and
 * is replaced atomically. The caller must serialize writes.
 *
 * @param checkDirectory throws a {@link StorageException} if the directory has been replaced
 */
record ChecksummedFile(Path dataDir, String name, Runnable checkDirectory) {
    interface Decoder<M> {
        M decode(ByteString message) throws InvalidProtocolBufferException;
    }

    /**
     * Reads the message, or returns {@code absent} if the file does not exist.
     *
     * @throws StorageException if the file cannot be read or is corrupt
     */
    <M> M read(Decoder<M> decoder, M absent) {
        Path file = dataDir.resolve(name);
        if (!Files.exists(file)) {
            return absent;
        }
        try {
            ByteBuffer content = ByteBuffer.wrap(Files.readAllBytes(file));
            if (content.remaining() <= Integer.BYTES
                    || content.getInt() != checksum(content.slice())) {
                throw new InvalidProtocolBufferException("wrong checksum");
            }
            return decoder.decode(ByteString.copyFrom(content));
        } catch (InvalidProtocolBufferException e) {
            throw new DataCorruptionException(
                    file
                            + " is corrupt; delete it, and the store restores its content from the cluster",
                    e);
        } catch (IOException e) {
            throw DataDirectory.unusable(file, e);
        }
    }

    /**
     * Replaces the file, durably on return.
     *
     * @throws StorageException if the file cannot be written
     */
    void write(MessageLite message) {
        checkDirectory.run();
        byte[] bytes = message.toByteArray();
        ByteBuffer content =
                ByteBuffer.allocate(Integer.BYTES + bytes.length)
                        .putInt(checksum(ByteBuffer.wrap(bytes)))
                        .put(bytes)
                        .flip();
        Path temporary = dataDir.resolve(name + ".tmp");
        try {
            Files.deleteIfExists(temporary);
            try (UninterruptibleFile file = UninterruptibleFile.open(temporary)) {
                file.write(content, 0);
                file.sync();
            }
            Files.move(temporary, dataDir.resolve(name), StandardCopyOption.ATOMIC_MOVE);
            UninterruptibleFile.syncDirectory(dataDir);
        } catch (IOException e) {
            throw DataDirectory.unusable(dataDir, e);
        }
    }

    /**
     * Deletes the file. A power loss can bring it back.
     *
     * @throws StorageException if the file cannot be deleted
     */
    void delete() {
        checkDirectory.run();
        try {
            Files.deleteIfExists(dataDir.resolve(name));
        } catch (IOException e) {
            throw DataDirectory.unusable(dataDir, e);
        }
    }

    private static int checksum(ByteBuffer bytes) {
        CRC32C crc = new CRC32C();
        crc.update(bytes);
        return (int) crc.getValue();
    }
}

package io.flaredb.fuzz.format;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.flaredb.fuzz.harness.FuzzFields;
import io.flaredb.fuzz.harness.FuzzTarget;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.rocks.RocksDirectory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.zip.CRC32C;

/**
 * Fuzzes the verifier of RocksDB's WAL and MANIFEST files. The verifier may report corruption for
 * arbitrary bytes, but never for intact records or a torn write.
 *
 * <p>The fields of an input are the payloads of intact records. The first two bytes of the input
 * select the position of the torn write.
 */
public final class WalTarget implements FuzzTarget {
    private static final int BLOCK_BYTES = 32 * 1024;
    private static final int HEADER_BYTES = 7;
    private static final byte FULL_RECORD = 1;
    private static final int CRC_MASK_DELTA = 0xa282ead8;

    private final Path directory;

    public WalTarget(Path directory) {
        this.directory = directory;
    }

    @Override
    public List<byte[]> seeds() {
        byte[] payloads = FuzzFields.join("first".getBytes(UTF_8), "second".getBytes(UTF_8));
        byte[] wrongLength = records(payloads);
        wrongLength[Integer.BYTES + 1]++;
        byte[] wrongType = records(payloads);
        wrongType[HEADER_BYTES - 1] = 9;
        return List.of(payloads, records(payloads), wrongLength, wrongType);
    }

    @Override
    public void run(byte[] input) throws IOException {
        try {
            verify(input);
            byte[] inSecondBlock = new byte[BLOCK_BYTES + input.length];
            System.arraycopy(input, 0, inSecondBlock, BLOCK_BYTES, input.length);
            verify(inSecondBlock);
        } catch (DataCorruptionException e) {
            // Arbitrary bytes may be corrupt.
        }
        byte[] intact = records(input);
        verify(intact);
        int tornAt = ByteBuffer.wrap(Arrays.copyOf(input, Character.BYTES)).getChar();
        verify(Arrays.copyOf(intact, tornAt % (intact.length + 1)));
    }

    private void verify(byte[] content) throws IOException {
        Files.write(directory.resolve("000001.log"), content);
        RocksDirectory.discardTornWrites(directory);
    }

    /** Frames as many fields as fit in one block. */
    private static byte[] records(byte[] input) {
        ByteBuffer block = ByteBuffer.allocate(BLOCK_BYTES).order(ByteOrder.LITTLE_ENDIAN);
        for (byte[] payload : FuzzFields.split(input, 0)) {
            if (HEADER_BYTES + payload.length <= block.remaining()) {
                for (int i = 0; i < payload.length; i++) {
                    payload[i] ^= -1; // a seed's records inside a torn one would indicate damage
                }
                CRC32C crc = new CRC32C();
                crc.update(FULL_RECORD);
                crc.update(payload);
                block.putInt(Integer.rotateRight((int) crc.getValue(), 15) + CRC_MASK_DELTA)
                        .putShort((short) payload.length)
                        .put(FULL_RECORD)
                        .put(payload);
            }
        }
        return Arrays.copyOf(block.array(), block.position());
    }
}

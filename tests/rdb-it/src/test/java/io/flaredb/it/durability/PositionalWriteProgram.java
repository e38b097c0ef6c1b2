package io.flaredb.it.durability;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/**
 * A helper program that performs positional writes and syncs on one file. It does not sync on exit,
 * so exiting is equivalent to being killed.
 */
final class PositionalWriteProgram {
    static final String SYNC = "sync";

    private PositionalWriteProgram() {}

    /**
     * Executes the steps in order.
     *
     * @param args the file, followed by the steps; each step is {@code sync} or {@code OFFSET:TEXT}
     */
    public static void main(String[] args) throws IOException {
        try (FileChannel channel =
                FileChannel.open(
                        Path.of(args[0]), StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
            for (int i = 1; i < args.length; i++) {
                if (args[i].equals(SYNC)) {
                    channel.force(false);
                } else {
                    int colon = args[i].indexOf(':');
                    byte[] text = args[i].substring(colon + 1).getBytes(StandardCharsets.US_ASCII);
                    channel.write(
                            ByteBuffer.wrap(text), Long.parseLong(args[i].substring(0, colon)));
                }
            }
        }
    }
}

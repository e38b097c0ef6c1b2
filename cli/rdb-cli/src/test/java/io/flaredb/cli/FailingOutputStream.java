package io.flaredb.cli;

import java.io.IOException;
import java.io.OutputStream;

/**
 * An output stream on which every write fails, like a full disk or a closed pipe. Counts the
 * rejected bytes.
 */
public final class FailingOutputStream extends OutputStream {
    private final String message;
    private long rejectedBytes;

    public FailingOutputStream(String message) {
        this.message = message;
    }

    public long rejectedBytes() {
        return rejectedBytes;
    }

    @Override
    public void write(int b) throws IOException {
        write(new byte[1], 0, 1);
    }

    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
        rejectedBytes += length;
        throw new IOException(message);
    }
}

package io.flaredb.cli.export;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import org.jspecify.annotations.Nullable;

/** Splits a stream into lines of limited length. Not thread-safe. */
final class BoundedLineReader {
    /** Holds the largest key and value, even if JSON escapes each byte with six. */
    private static final int MAX_LINE_BYTES = 25 << 20;

    private final InputStream in;
    private final byte[] buffer = new byte[64 * 1024];
    private int position;
    private int limit;
    private long bytesRead;
    private long lineNumber;

    BoundedLineReader(InputStream in) {
        this.in = in;
    }

    /**
     * Returns the next line that is not blank, or null at the end of the stream.
     *
     * @throws IllegalArgumentException if the line is too long
     */
    byte @Nullable [] next() throws IOException {
        while (limit >= 0) {
            lineNumber++;
            byte[] line = readLine();
            for (byte b : line) {
                if (!Character.isWhitespace(b)) {
                    return line;
                }
            }
        }
        return null;
    }

    private byte[] readLine() throws IOException {
        ByteArrayOutputStream line = new ByteArrayOutputStream();
        while (limit >= 0) {
            int start = position;
            while (position < limit && buffer[position] != '\n') {
                position++;
            }
            if (line.size() + position - start > MAX_LINE_BYTES) {
                throw new IllegalArgumentException(
                        "the line exceeds the maximum of " + MAX_LINE_BYTES + " bytes");
            }
            line.write(buffer, start, position - start);
            if (position < limit) {
                position++;
                break;
            }
            position = 0;
            limit = in.read(buffer);
            bytesRead += Math.max(limit, 0);
        }
        return line.toByteArray();
    }

    /** Returns the number of the line that was last read or rejected, starting at 1. */
    long lineNumber() {
        return lineNumber;
    }

    long bytesRead() {
        return bytesRead;
    }
}

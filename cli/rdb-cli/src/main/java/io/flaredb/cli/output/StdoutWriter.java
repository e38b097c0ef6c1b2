package io.flaredb.cli.output;

import java.io.BufferedOutputStream;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/**
 * A buffered stdout stream that writes UTF-8 regardless of the locale.
 *
 * <p>Like any {@link PrintStream}, it does not throw when a write fails. {@link #finish} reports
 * the failure and its cause.
 */
public final class StdoutWriter extends PrintStream {
    private static final int BUFFER_BYTES = 64 * 1024;

    /** The operating system's message for EPIPE. Java exposes no error code. */
    private static final String EPIPE_MESSAGE = "Broken pipe";

    private final Sink sink;

    public StdoutWriter(OutputStream out) {
        this(new Sink(out));
    }

    private StdoutWriter(Sink sink) {
        super(new BufferedOutputStream(sink, BUFFER_BYTES), false, StandardCharsets.UTF_8);
        this.sink = sink;
    }

    /**
     * Flushes the buffer.
     *
     * @throws CommandException if any write has failed, for example because the pipe was closed or
     *     the disk is full
     */
    public void finish() {
        if (!checkError()) {
            return;
        }
        String reason = sink.failure == null ? "" : sink.failure.getMessage();
        throw EPIPE_MESSAGE.equals(reason)
                ? new CommandException(ExitCode.BROKEN_PIPE, "stdout was closed")
                : new CommandException(ExitCode.FAILED, "cannot write to stdout: " + reason);
    }

    /** Records the last write failure, which {@link PrintStream} would discard. */
    private static final class Sink extends FilterOutputStream {
        private volatile @Nullable IOException failure;

        Sink(OutputStream out) {
            super(out);
        }

        @Override
        public void write(byte[] bytes, int offset, int length) throws IOException {
            try {
                out.write(bytes, offset, length);
            } catch (IOException e) {
                failure = e;
                throw e;
            }
        }
    }
}

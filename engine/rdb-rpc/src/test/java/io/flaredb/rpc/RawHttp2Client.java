package io.flaredb.rpc;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** Sends HTTP/2 frames without regard for the server's settings and flow control. */
final class RawHttp2Client implements AutoCloseable {
    static final int DATA = 0;
    static final int HEADERS = 1;
    static final int RST_STREAM = 3;
    static final int SETTINGS = 4;
    static final int END_STREAM = 1;
    static final int END_HEADERS = 4;

    private final Socket socket;
    private final ByteArrayOutputStream unsent = new ByteArrayOutputStream();
    private final Set<Integer> open = new HashSet<>();
    private int lastStream = -1;
    private int unacknowledgedSettings;

    RawHttp2Client(Socket socket) throws IOException {
        this(socket, new byte[0]);
    }

    RawHttp2Client(Socket socket, byte[] settings) throws IOException {
        this.socket = socket;
        socket.setSoTimeout(30_000);
        socket.setTcpNoDelay(true);
        unsent.writeBytes("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".getBytes(US_ASCII));
        frame(SETTINGS, 0, 0, settings);
    }

    void frame(int type, int flags, int stream, byte[] payload) {
        unsent.writeBytes(
                ByteBuffer.allocate(9)
                        .putInt((payload.length << 8) | type)
                        .put((byte) flags)
                        .putInt(stream)
                        .array());
        unsent.writeBytes(payload);
        unacknowledgedSettings += type == SETTINGS ? 1 : 0;
    }

    /** Returns the ID of a new stream. */
    int call(String method) {
        lastStream += 2;
        open.add(lastStream);
        frame(HEADERS, END_HEADERS, lastStream, headers(method));
        return lastStream;
    }

    static byte[] headers(String method) {
        StringBuilder block = new StringBuilder();
        for (String header :
                List.of(
                        ":method=POST",
                        ":scheme=http",
                        ":path=/" + method,
                        "content-type=application/grpc",
                        "te=trailers")) {
            block.append('\0');
            for (String text : header.split("=", 2)) {
                block.append((char) text.length()).append(text);
            }
        }
        return block.toString().getBytes(US_ASCII);
    }

    /** Sends all of a message but its last byte. */
    void unfinishedMessage(int stream, int size) {
        frame(DATA, 0, stream, ByteBuffer.allocate(5).putInt(1, size).array());
        for (int rest = size - 1; rest > 0; rest -= 16_384) {
            frame(DATA, 0, stream, new byte[Math.min(rest, 16_384)]);
        }
    }

    void flush() throws IOException {
        unsent.writeTo(socket.getOutputStream());
        unsent.reset();
    }

    /** Returns the payload of the next DATA frame, and skips other frames. */
    byte[] readData() throws IOException {
        DataInputStream input = new DataInputStream(socket.getInputStream());
        while (true) {
            int lengthAndType = input.readInt();
            input.skipNBytes(5); // the flags and the stream
            byte[] payload = input.readNBytes(lengthAndType >>> 8);
            if ((byte) lengthAndType == DATA) {
                return payload;
            }
        }
    }

    /**
     * Waits until the server has read all frames. Returns false if it has closed the connection.
     */
    boolean sync() throws SocketTimeoutException {
        frame(SETTINGS, 0, 0, new byte[0]);
        try {
            flush();
            DataInputStream input = new DataInputStream(socket.getInputStream());
            while (unacknowledgedSettings > 0) {
                int lengthAndType = input.readInt();
                int flags = input.readByte();
                int stream = input.readInt();
                input.readFully(new byte[lengthAndType >>> 8]);
                if ((byte) lengthAndType == RST_STREAM) {
                    open.remove(stream);
                } else if ((byte) lengthAndType == SETTINGS) {
                    unacknowledgedSettings -= flags;
                }
            }
            return true;
        } catch (SocketTimeoutException e) {
            throw e;
        } catch (IOException e) {
            open.clear();
            return false;
        }
    }

    /** Returns the number of streams that the server has not reset. */
    int openStreams() throws IOException {
        sync();
        return open.size();
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}

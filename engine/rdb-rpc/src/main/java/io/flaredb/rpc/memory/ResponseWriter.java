package io.flaredb.rpc.memory;

import com.google.protobuf.Descriptors.Descriptor;
import io.grpc.Context;
import io.grpc.Status;
import java.io.IOException;
import java.io.InputStream;
import java.util.Objects;
import java.util.concurrent.Future;
import java.util.function.Consumer;

/**
 * Sends the response of a unary call in chunks, as fast as the client reads. gRPC would copy the
 * whole message to direct memory first. A handler that uses this must not respond through gRPC. For
 * use by one thread, which must not be an event loop.
 */
public interface ResponseWriter {

    /** The writer of a call that does not use HTTP/2. */
    Context.Key<ResponseWriter> OF_OTHER_TRANSPORT = Context.key("response-writer");

    /** Returns the writer of the current call. */
    static ResponseWriter current() {
        return Objects.requireNonNullElseGet(
                OF_OTHER_TRANSPORT.get(), InboundMemoryLimiter::currentResponse);
    }

    /**
     * Sends a serialized message. Over HTTP/2, further messages may follow.
     *
     * @param chunkBytes about the most that the writer buffers
     * @param awaitSent blocks until a chunk has been sent, and throws if it cannot be
     */
    void write(
            Descriptor type,
            InputStream message,
            int sizeBytes,
            int chunkBytes,
            Consumer<Future<?>> awaitSent)
            throws IOException;

    /** Ends the call. After a part of the message, a client may see only that it is truncated. */
    void finish(Status status);
}

package io.flaredb.client.internal.factory;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.FlareDb;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.ContextSender;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.WriteOutcomes;
import io.flaredb.proto.kv.ExtensionRequest;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import java.util.List;

/**
 * Sends opaque requests to a namespace of an extension, with the routing, the retries and the
 * deduplication of a client. Only the administrative commands of extensions and the console use it.
 * Thread-safe.
 */
public final class ExtensionClient {
    private final Backend backend;
    private final OperationRunner runner;

    ExtensionClient(Backend backend, OperationRunner runner) {
        this.backend = backend;
        this.runner = runner;
    }

    /** Returns a sender that shares the connections, the identity and the timeout of a client. */
    public static ExtensionClient of(FlareDb db) {
        return ((DefaultFlareDb) db).extensions();
    }

    /** Reads linearizably, and returns the payload of the response. */
    public ByteString read(Namespace namespace, ByteString payload) {
        return read(namespace, payload, RegionContext.getDefaultInstance());
    }

    /**
     * Like {@link #read(Namespace, ByteString)}, for a node that names the user on whose behalf it
     * reads.
     */
    public ByteString read(Namespace namespace, ByteString payload, RegionContext user) {
        KvSender kv = new ContextSender(() -> user, backend.kv());
        ExtensionRequest request = request(namespace, payload);
        var response =
                runner.start(deadline ->
                        kv.read(KvMethod.EXTENSION_SCAN, namespace.prefix(), request, deadline));
        return FutureWaiter.read(response).getPayload();
    }

    /** Applies a write at most once, and returns the payload of the response. */
    public ByteString write(Namespace namespace, ByteString payload) {
        return write(backend.kv(), namespace, payload);
    }

    /**
     * Like {@link #write(Namespace, ByteString)}, for a node that names the user on whose behalf it
     * writes. Each call starts a session, because users must not share one.
     */
    public ByteString write(Namespace namespace, ByteString payload, RegionContext user) {
        KvSender kv = new ContextSender(() -> user, backend.kvWithOwnSessions());
        return write(kv, namespace, payload);
    }

    private ByteString write(KvSender kv, Namespace namespace, ByteString payload) {
        var response =
                runner.start(deadline ->
                        kv.write(
                                KvMethod.EXTENSION_WRITE,
                                List.of(namespace.prefix()),
                                request(namespace, payload),
                                WriteOutcomes::written,
                                deadline));
        return FutureWaiter.change(response).getPayload();
    }

    private static ExtensionRequest request(Namespace namespace, ByteString payload) {
        return ExtensionRequest.newBuilder()
                .setKey(KvMessageMapper.toProto(namespace.prefix()))
                .setPayload(payload)
                .build();
    }
}

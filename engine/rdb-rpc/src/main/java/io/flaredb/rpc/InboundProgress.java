package io.flaredb.rpc;

import io.grpc.Context;
import io.grpc.Metadata;
import io.grpc.ServerStreamTracer;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Notifies a call's handler while request data is arriving. gRPC itself delivers only complete
 * messages, and a large message takes seconds on a slow link.
 *
 * <p>An instance is confined to the event loop of its connection.
 */
public final class InboundProgress extends ServerStreamTracer {
    private static final long MIN_BYTES = 16 * 1024;
    private static final long MIN_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    private static final Context.Key<InboundProgress> CURRENT = Context.key("inbound-progress");

    static final ServerStreamTracer.Factory FACTORY =
            new ServerStreamTracer.Factory() {
                @Override
                public ServerStreamTracer newServerStreamTracer(String method, Metadata headers) {
                    return new InboundProgress();
                }
            };

    private @Nullable Runnable listener;
    private long unreportedBytes;
    private long lastReportNanos;

    private InboundProgress() {}

    /**
     * Registers the listener of the current call. Call it from a handler of an {@link RpcServer}.
     *
     * @param listener runs on the event loop after at least 16 KiB have arrived, at most every 100
     *     ms; must not block
     */
    public static void listen(Runnable listener) {
        InboundProgress progress = CURRENT.get();
        if (progress != null) {
            progress.listener = listener;
            progress.lastReportNanos = System.nanoTime();
        }
    }

    @Override
    public Context filterContext(Context context) {
        return context.withValue(CURRENT, this);
    }

    @Override
    public void inboundWireSize(long bytes) {
        unreportedBytes += bytes;
        if (listener == null || unreportedBytes < MIN_BYTES) {
            return;
        }
        long now = System.nanoTime();
        if (now - lastReportNanos >= MIN_INTERVAL_NANOS) {
            unreportedBytes = 0;
            lastReportNanos = now;
            listener.run();
        }
    }
}

package io.flaredb.rpc.monitor;

import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerStreamTracer;
import io.grpc.Status;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.Timer;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Records every gRPC call by service, method and status code: the latency of unary calls, and the
 * number of closed streams. Calls of unknown methods are ignored, so a caller cannot create time
 * series. Thread-safe.
 */
public final class RpcMetrics extends ServerStreamTracer.Factory {
    /** Receives the same calls for other metrics. It must not block. */
    public interface CallObserver {
        default void started(MethodDescriptor<?, ?> method) {}

        default void ended(MethodDescriptor<?, ?> method, Status status, long elapsedNanos) {}
    }

    private record Series(String fullMethodName, Status.Code code) {}

    private static final ScopedValue<Status> ACTUAL_STATUS = ScopedValue.newInstance();

    private final MeterRegistry registry;
    private final CallObserver observer;
    private final Map<Series, Timer> unaryCalls = new ConcurrentHashMap<>();

    public RpcMetrics(MeterRegistry registry) {
        this(registry, new CallObserver() {});
    }

    public RpcMetrics(MeterRegistry registry, CallObserver observer) {
        this.registry = registry;
        this.observer = observer;
    }

    @Override
    public ServerStreamTracer newServerStreamTracer(String fullMethodName, Metadata headers) {
        return new CallTracer();
    }

    /** Starts to time a call that uses another transport. The result receives its status. */
    public Consumer<Status> start(MethodDescriptor<?, ?> method) {
        long startNanos = registry.config().clock().monotonicTime();
        observer.started(method);
        return status -> record(method, startNanos, status);
    }

    /**
     * Runs the cancellation of a call whose client receives a status that gRPC does not know about.
     */
    public static void recordAs(Status status, Runnable cancellation) {
        ScopedValue.where(ACTUAL_STATUS, status).run(cancellation);
    }

    /** Returns the status of the {@link #recordAs} that this thread is running, or null. */
    public static @Nullable Status actualStatus() {
        return ACTUAL_STATUS.isBound() ? ACTUAL_STATUS.get() : null;
    }

    private final class CallTracer extends ServerStreamTracer {
        private final long startNanos = registry.config().clock().monotonicTime();
        private volatile @Nullable MethodDescriptor<?, ?> method; // null unless the server has it

        @Override
        public void serverCallStarted(ServerCallInfo<?, ?> call) {
            method = call.getMethodDescriptor();
            observer.started(call.getMethodDescriptor());
        }

        @Override
        public void streamClosed(Status status) {
            MethodDescriptor<?, ?> called = method;
            if (called != null) {
                record(called, startNanos, status.isOk() ? status : ACTUAL_STATUS.orElse(status));
            }
        }
    }

    private void record(MethodDescriptor<?, ?> called, long startNanos, Status status) {
        long elapsedNanos = registry.config().clock().monotonicTime() - startNanos;
        observer.ended(called, status, elapsedNanos);
        if (called.getType() == MethodDescriptor.MethodType.UNARY) {
            unaryCalls
                    .computeIfAbsent(
                            new Series(called.getFullMethodName(), status.getCode()),
                            series ->
                                    Timer.builder("flaredb.rpc.duration")
                                            .description("Unary gRPC calls")
                                            .tags(tags(called, series.code()))
                                            .register(registry))
                    .record(elapsedNanos, TimeUnit.NANOSECONDS);
        } else {
            Counter.builder("flaredb.rpc.streams.closed")
                    .description("gRPC streams that have ended")
                    .tags(tags(called, status.getCode()))
                    .register(registry)
                    .increment();
        }
    }

    private static Tags tags(MethodDescriptor<?, ?> method, Status.Code code) {
        return Tags.of(
                "grpc_service",
                String.valueOf(method.getServiceName()),
                "grpc_method",
                String.valueOf(method.getBareMethodName()),
                "result",
                code.name().toLowerCase(Locale.ROOT));
    }
}

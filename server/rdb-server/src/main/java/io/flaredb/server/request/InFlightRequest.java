package io.flaredb.server.request;

import io.flaredb.bytes.Bytes;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionError;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * A request that has not completed yet. Every request completes through this class, which records
 * its metrics and notifies its responder. It does not retain the request message.
 */
record InFlightRequest<R>(
        KvMethod<?, R> method,
        RequestContext context,
        Responder<R> responder,
        Measurement measurement,
        UnaryOperator<RegionError> addRoutes) {

    /** What the metrics and the log of slow requests need from the start of a request. */
    record Measurement(
            String logName,
            long regionId,
            RequestMetrics metrics,
            long startNanos,
            SlowRequestLog slowLog,
            long slowLogStartNanos,
            Runnable countSuccess) {}

    InFlightRequest<R> withContext(RequestContext value) {
        return new InFlightRequest<>(method, value, responder, measurement, addRoutes);
    }

    /** Returns a request whose region errors name the current regions around a key. */
    InFlightRequest<R> routedBy(BoundaryGuard guard, Bytes key) {
        return new InFlightRequest<>(
                method, context, responder, measurement, error -> guard.describe(error, key));
    }

    String user() {
        return context.caller().userName();
    }

    /** Completes the request like a future. */
    void completeWith(CompletableFuture<R> response) {
        continueAfter(response, this::succeed);
    }

    /** Runs the next step with the result of a future, or fails the request with its failure. */
    <T extends @Nullable Object> void continueAfter(CompletableFuture<T> step, Consumer<T> next) {
        step.whenComplete((result, failure) -> {
            if (failure == null) {
                next.accept(result);
            } else {
                fail(failure);
            }
        });
    }

    /** Returns the time for which the caller waits, or null if it has set no limit. */
    @Nullable Duration timeout() {
        Duration own = responder.timeout();
        return own == null ? context.remainingTime() : own;
    }

    void succeed(R response) {
        measurement.metrics.recordSuccess(method, measurement.startNanos);
        measurement.countSuccess.run();
        logIfSlow(null);
        responder.respond(response);
    }

    /** Completes the request with the region error or failure that an exception represents. */
    void fail(Throwable exception) {
        RegionError error = RequestFailure.regionErrorOf(exception);
        if (error == null) {
            fail(RequestFailure.of(exception));
            return;
        }
        measurement.metrics.recordError(method, error, measurement.startNanos);
        logIfSlow(error.getKindCase());
        responder.respond(method.errorResponse(addRoutes.apply(error)));
    }

    void fail(RequestFailure failure) {
        measurement.metrics.recordError(method, failure.code(), measurement.startNanos);
        logIfSlow(failure.code());
        responder.fail(failure);
    }

    private void logIfSlow(@Nullable Enum<?> error) {
        measurement.slowLog.finish(
                measurement.slowLogStartNanos,
                measurement.logName,
                measurement.regionId,
                context,
                error);
    }
}

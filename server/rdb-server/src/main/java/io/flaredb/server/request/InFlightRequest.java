package io.flaredb.server.request;

import io.flaredb.bytes.Bytes;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.server.region.RegionRouter;
import java.time.Duration;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * A request that has not completed yet. Every request completes through this class, which records
 * its metrics and notifies its responder. It does not retain the request message.
 */
record InFlightRequest<R>(
        KvMethod<?, R> method,
        String logName,
        RequestContext context,
        Responder<R> responder,
        RequestMetrics metrics,
        long startNanos,
        SlowRequestLog slowLog,
        long slowLogStartNanos,
        long regionId,
        Runnable countSuccess,
        UnaryOperator<RegionError> addRoutes) {

    InFlightRequest<R> withContext(RequestContext value) {
        return new InFlightRequest<>(
                method,
                logName,
                value,
                responder,
                metrics,
                startNanos,
                slowLog,
                slowLogStartNanos,
                regionId,
                countSuccess,
                addRoutes);
    }

    /** Returns a request whose region errors name the current regions around a key. */
    InFlightRequest<R> routedBy(RegionRouter router, Bytes key) {
        return new InFlightRequest<>(
                method,
                logName,
                context,
                responder,
                metrics,
                startNanos,
                slowLog,
                slowLogStartNanos,
                regionId,
                countSuccess,
                error -> router.withCurrentRegions(error, key));
    }

    /** Returns the time for which the caller waits, or null if it has set no limit. */
    @Nullable Duration timeout() {
        Duration own = responder.timeout();
        return own == null ? context.remainingTime() : own;
    }

    void succeed(R response) {
        metrics.recordSuccess(method, startNanos);
        countSuccess.run();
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
        metrics.recordError(method, error, startNanos);
        logIfSlow(error.getKindCase());
        responder.respond(method.errorResponse(addRoutes.apply(error)));
    }

    void fail(RequestFailure failure) {
        metrics.recordError(method, failure.code(), startNanos);
        logIfSlow(failure.code());
        responder.fail(failure);
    }

    private void logIfSlow(@Nullable Enum<?> error) {
        slowLog.finish(slowLogStartNanos, logName, regionId, context, error);
    }
}

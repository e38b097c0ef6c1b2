package io.flaredb.server.request;

import com.google.common.base.Throwables;
import com.google.common.collect.ImmutableMap;
import io.flaredb.client.internal.session.SessionExpiredException;
import io.flaredb.client.internal.spi.StoreNotWritableException;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.SessionExpired;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.apply.ConsistencyCheckException;
import io.flaredb.server.control.ChangeFailedException;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.placement.PdException;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.ReadFailedException;
import io.flaredb.storage.WriteFailedException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A transport-neutral error that ends a request without a response. {@link #regionErrorOf} and
 * {@link #of} are the only places where the store classifies its own exceptions for its callers.
 *
 * @param message a human-readable explanation
 * @param cause the exception that ended the request, if there was one
 */
public record RequestFailure(Code code, String message, @Nullable Throwable cause) {
    private static final Logger log = LoggerFactory.getLogger(RequestFailure.class);
    private static final LogRateLimiter READ_FAILURE_LOG = new LogRateLimiter();

    /** The codes of the exceptions that are no fault of the store, or that it reports elsewhere. */
    private static final ImmutableMap<Class<?>, Code> EXPECTED =
            ImmutableMap.<Class<?>, Code>builder()
                    .put(IllegalArgumentException.class, Code.INVALID_ARGUMENT)
                    .put(ChangeRejectedException.class, Code.FAILED_PRECONDITION)
                    // A configuration change calls PD only before it starts.
                    .put(PdException.class, Code.FAILED_PRECONDITION)
                    .put(ChangeFailedException.class, Code.UNAVAILABLE)
                    .put(ConsistencyCheckException.class, Code.UNAVAILABLE)
                    .put(RaftOutcomeUnknownException.class, Code.UNKNOWN)
                    .put(WriteFailedException.class, Code.UNKNOWN)
                    .put(DataCorruptionException.class, Code.DATA_LOSS)
                    .buildOrThrow();

    /** The kind of failure. Each constant is named after the corresponding gRPC status code. */
    public enum Code {
        /** The request is invalid and had no effect. */
        INVALID_ARGUMENT,
        /** The caller's token or user is no longer valid. The request had no effect. */
        UNAUTHENTICATED,
        /** The caller lacks a permission. The request had no effect. */
        PERMISSION_DENIED,
        /** The state of the cluster does not allow the request, which had no effect. */
        FAILED_PRECONDITION,
        /**
         * A forwarded request had no effect, or an administrative operation started but did not
         * finish. Both are safe to retry.
         */
        UNAVAILABLE,
        /** The store has no memory to forward the request, which had no effect. */
        RESOURCE_EXHAUSTED,
        /** The session of a forwarded request has expired. The request had no effect. */
        ABORTED,
        /** A read was skipped because the caller had cancelled it. */
        CANCELLED,
        /** A write may or may not have been applied. */
        UNKNOWN,
        /** The store detected corruption. */
        DATA_LOSS,
        /** A read failed or an unexpected error occurred. The outcome of a write is unknown. */
        INTERNAL
    }

    /** Returns the failure of a request that the store has no capacity to forward. */
    public static RequestFailure rejected(RejectionReason reason) {
        return noEffect(Code.RESOURCE_EXHAUSTED, reason.message(), new BlockedException(reason));
    }

    /** Returns a failure that had no effect, and that another store may not have. */
    public static RequestFailure unavailable(String reason) {
        return noEffect(Code.UNAVAILABLE, reason, null);
    }

    /** Returns a failure whose message tells the caller that the request had no effect. */
    public static RequestFailure noEffect(Code code, String reason, @Nullable Throwable cause) {
        return new RequestFailure(code, RejectionReason.NO_EFFECT + reason, cause);
    }

    /** Returns the details if the failure was caused by an expired session, and otherwise null. */
    public @Nullable SessionExpired sessionExpired() {
        for (Throwable each = cause; each != null; each = each.getCause()) {
            if (each instanceof SessionExpiredException expired) {
                return SessionExpired.newBuilder()
                        .setMinSessionStartMs(expired.minSessionStartMs())
                        .build();
            }
        }
        return null;
    }

    /** Returns whether a forwarded write was rejected because its region has no disk space. */
    public boolean isNotWritable() {
        return cause != null && Throwables.getRootCause(cause) instanceof StoreNotWritableException;
    }

    /** Returns the region error that an exception represents, or null if it represents none. */
    public static @Nullable RegionError regionErrorOf(Throwable exception) {
        return switch (Futures.unwrap(exception)) {
            case RegionException e -> e.error();
            case BlockedException e -> RegionErrors.serverIsBusy(e.reason()).error();
            case NotWritableException e -> RegionErrors.storeNotWritable(messageOf(e)).error();
            default -> null;
        };
    }

    /** Classifies an exception that is not a region error, and logs it if it is unexpected. */
    public static RequestFailure of(Throwable exception) {
        Throwable cause = Futures.unwrap(exception);
        return new RequestFailure(codeOf(cause), messageOf(cause), cause);
    }

    private static Code codeOf(Throwable cause) {
        if (cause instanceof RequestDeniedException denied) {
            return denied.code();
        }
        for (var expected : EXPECTED.entrySet()) {
            if (expected.getKey().isInstance(cause)) {
                return expected.getValue();
            }
        }
        if (!(cause instanceof ReadFailedException)) {
            log.error("request failed unexpectedly", cause);
        } else if (READ_FAILURE_LOG.isDue()) { // clients retry, so the error repeats
            log.error("read failed", cause);
        }
        return Code.INTERNAL;
    }

    private static String messageOf(Throwable cause) {
        return cause.getMessage() == null ? cause.getClass().getSimpleName() : cause.getMessage();
    }
}

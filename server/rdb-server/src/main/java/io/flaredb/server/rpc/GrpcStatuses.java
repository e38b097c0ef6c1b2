package io.flaredb.server.rpc;

import io.flaredb.proto.kv.CommandError;
import io.flaredb.proto.kv.SessionExpired;
import io.flaredb.rpc.memory.InboundCall;
import io.flaredb.server.request.RequestFailure;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;

/** Maps request failures to gRPC statuses. */
final class GrpcStatuses {

    private static final Metadata.Key<String> MIN_SESSION_START =
            Metadata.Key.of("flaredb-min-session-start-ms", Metadata.ASCII_STRING_MARSHALLER);

    private GrpcStatuses() {}

    static Status of(RequestFailure failure) {
        Status status = Status.Code.valueOf(failure.code().name()).toStatus();
        return status.withDescription(failure.message()).withCause(failure.cause());
    }

    /** Returns the trailers of a unary key-value call that has failed. */
    static Metadata trailersOf(RequestFailure failure) {
        Metadata trailers = new Metadata();
        if (failure.code() == RequestFailure.Code.UNAVAILABLE
                || failure.code() == RequestFailure.Code.RESOURCE_EXHAUSTED) {
            trailers.merge(InboundCall.retryPushback(of(failure)));
        }
        SessionExpired expired = failure.sessionExpired();
        if (expired != null) {
            trailers.put(MIN_SESSION_START, Long.toUnsignedString(expired.getMinSessionStartMs()));
        }
        return trailers;
    }

    /** Returns the error of a stream command that has failed. */
    static CommandError commandErrorOf(RequestFailure failure) {
        CommandError.Builder error =
                CommandError.newBuilder()
                        .setCode(of(failure).getCode().value())
                        .setMessage(failure.message());
        SessionExpired expired = failure.sessionExpired();
        if (expired != null) {
            error.setSessionExpired(expired);
        }
        return error.build();
    }

    static void reject(StreamObserver<?> out, Status status, String description) {
        out.onError(status.withDescription(description).asRuntimeException());
    }
}

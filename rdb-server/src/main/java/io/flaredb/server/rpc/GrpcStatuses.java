package io.flaredb.server.rpc;

import io.flaredb.server.request.RequestFailure;
import io.grpc.Status;

/** Maps request failures to gRPC statuses. */
final class GrpcStatuses {
    private GrpcStatuses() {}

    static Status of(RequestFailure failure) {
        Status status =
                switch (failure.code()) {
                    case INVALID_ARGUMENT -> Status.INVALID_ARGUMENT;
                    case PERMISSION_DENIED -> Status.PERMISSION_DENIED;
                    case FAILED_PRECONDITION -> Status.FAILED_PRECONDITION;
                    case UNAVAILABLE -> Status.UNAVAILABLE;
                    case CANCELLED -> Status.CANCELLED;
                    case UNKNOWN -> Status.UNKNOWN;
                    case DATA_LOSS -> Status.DATA_LOSS;
                    case INTERNAL -> Status.INTERNAL;
                };
        return status.withDescription(failure.message());
    }
}

package io.flaredb.server.request;

import io.grpc.Status;

/** Reports that access control has rejected a request, which had no effect. */
final class RequestDeniedException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final RequestFailure.Code code;

    RequestDeniedException(Status status) {
        super(status.getDescription(), null, false, false);
        this.code = RequestFailure.Code.valueOf(status.getCode().name());
    }

    RequestFailure.Code code() {
        return code;
    }
}

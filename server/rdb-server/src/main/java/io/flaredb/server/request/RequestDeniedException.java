package io.flaredb.server.request;

import io.grpc.Status;

/** Rejects a request or a watch because of its caller's credentials, permissions or quota. */
public final class RequestDeniedException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final RequestFailure.Code code;

    public RequestDeniedException(Status status) {
        super(status.getDescription(), null, false, false);
        this.code = RequestFailure.Code.valueOf(status.getCode().name());
    }

    public RequestFailure.Code code() {
        return code;
    }
}

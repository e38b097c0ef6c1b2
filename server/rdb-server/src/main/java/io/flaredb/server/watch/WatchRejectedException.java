package io.flaredb.server.watch;

import io.flaredb.server.request.RequestFailure;

/** Reports that a permission or a limit does not allow a watch. */
public final class WatchRejectedException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final RequestFailure.Code code;

    WatchRejectedException(RequestFailure.Code code, String message) {
        super(message, null, false, false);
        this.code = code;
    }

    public RequestFailure failure() {
        return new RequestFailure(code, String.valueOf(getMessage()), this);
    }
}

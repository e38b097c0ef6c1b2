package io.flaredb.etcd.mvcc;

import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.RequestError;
import io.flaredb.runtime.RejectionReason;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import org.jspecify.annotations.Nullable;

/** An expected failure of a request, with the status that the client receives. */
public final class EtcdException extends StatusRuntimeException {
    private static final long serialVersionUID = 1;
    private static final String LIMIT_PREFIX = "flaredb: ";

    public EtcdException(Status status) {
        super(status);
    }

    public EtcdException(Status code, @Nullable String description) {
        this(code.withDescription(description));
    }

    /** Creates etcd's "too many requests", with the reason for the store's counters. */
    public EtcdException(RejectionReason reason) {
        this(EtcdError.tooManyRequests(reason));
    }

    public EtcdException(RequestError error) {
        this(Status.fromCodeValue(error.getCode()).withDescription(error.getMessage()));
    }

    /** Reports that a request exceeds a limit that etcd does not have. */
    public static EtcdException limitExceeded(String message) {
        return new EtcdException(Status.RESOURCE_EXHAUSTED, LIMIT_PREFIX + message);
    }

    public KeySpaceResponse toResponse() {
        return KeySpaceResponse.newBuilder()
                .setError(
                        RequestError.newBuilder()
                                .setCode(getStatus().getCode().value())
                                .setMessage(String.valueOf(getStatus().getDescription())))
                .build();
    }

    @Override
    public synchronized Throwable fillInStackTrace() {
        return this;
    }
}

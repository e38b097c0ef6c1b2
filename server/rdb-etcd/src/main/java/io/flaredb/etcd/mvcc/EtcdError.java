package io.flaredb.etcd.mvcc;

import com.google.common.base.CaseFormat;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.runtime.RejectionReason;
import io.grpc.Status;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** The errors of etcd's API. Go clients compare the exact text. */
public enum EtcdError {
    EMPTY_KEY(Status.INVALID_ARGUMENT, "key is not provided"),
    KEY_NOT_FOUND(Status.INVALID_ARGUMENT, "key not found"),
    VALUE_PROVIDED(Status.INVALID_ARGUMENT, "value is provided"),
    LEASE_PROVIDED(Status.INVALID_ARGUMENT, "lease is provided"),
    DUPLICATE_KEY(Status.INVALID_ARGUMENT, "duplicate key given in txn request"),
    TOO_MANY_OPERATIONS(Status.INVALID_ARGUMENT, "too many operations in txn request"),
    INVALID_SORT_OPTION(Status.INVALID_ARGUMENT, "invalid sort option"),
    REQUEST_TOO_LARGE(Status.INVALID_ARGUMENT, "request is too large"),
    COMPACTED(Status.OUT_OF_RANGE, "mvcc: required revision has been compacted"),
    FUTURE_REVISION(Status.OUT_OF_RANGE, "mvcc: required revision is a future revision"),
    LEASE_TTL_TOO_LARGE(Status.OUT_OF_RANGE, "too large lease TTL"),
    LEASE_NOT_FOUND(Status.NOT_FOUND, "requested lease not found"),
    LEASE_EXISTS(Status.FAILED_PRECONDITION, "lease already exists"),
    PERMISSION_DENIED(Status.PERMISSION_DENIED, "permission denied"),
    INVALID_AUTH_TOKEN(Status.UNAUTHENTICATED, "invalid auth token"),
    USER_EMPTY(Status.INVALID_ARGUMENT, "user name is empty"),
    AUTH_FAILED(Status.INVALID_ARGUMENT, "authentication failed, invalid user ID or password"),
    AUTH_NOT_ENABLED(Status.FAILED_PRECONDITION, "authentication is not enabled"),
    AUTH_OLD_REVISION(Status.INVALID_ARGUMENT, "revision of auth store is old"),
    INVALID_AUTH_MANAGEMENT(Status.INVALID_ARGUMENT, "invalid auth management"),
    ROOT_USER_MISSING(Status.FAILED_PRECONDITION, "root user does not exist"),
    ROOT_ROLE_MISSING(Status.FAILED_PRECONDITION, "root user does not have root role"),
    USER_EXISTS(Status.FAILED_PRECONDITION, "user name already exists"),
    USER_NOT_FOUND(Status.FAILED_PRECONDITION, "user name not found"),
    ROLE_EMPTY(Status.INVALID_ARGUMENT, "role name is empty"),
    ROLE_EXISTS(Status.FAILED_PRECONDITION, "role name already exists"),
    ROLE_NOT_FOUND(Status.FAILED_PRECONDITION, "role name not found"),
    ROLE_NOT_GRANTED(Status.FAILED_PRECONDITION, "role is not granted to the user"),
    PERMISSION_NOT_GIVEN(Status.INVALID_ARGUMENT, "permission not given"),
    PERMISSION_NOT_GRANTED(Status.FAILED_PRECONDITION, "permission is not granted to the role"),
    NO_LEADER(Status.UNAVAILABLE, "no leader"),
    NOT_LEADER(Status.FAILED_PRECONDITION, "not leader"),
    BAD_LEADER_TRANSFEREE(Status.FAILED_PRECONDITION, "bad leader transferee"),
    TIMED_OUT(Status.UNAVAILABLE, "request timed out"),
    TOO_MANY_REQUESTS(Status.RESOURCE_EXHAUSTED, "too many requests"),
    NO_SPACE(Status.RESOURCE_EXHAUSTED, "mvcc: database space exceeded");

    @SuppressWarnings("ImmutableEnumChecker") // a Status is immutable
    private final Status status;

    EtcdError(Status status, String text) {
        this.status = status.withDescription("etcdserver: " + text);
    }

    /** Clients compare the text with etcd's, so only the metrics show the reason. */
    public static Status tooManyRequests(RejectionReason reason) {
        return TOO_MANY_REQUESTS.status.withCause(new BlockedException(reason));
    }

    /** Formats a status as Go does, for a watcher's {@code cancel_reason}. */
    public static String cancelReasonOf(Status status) {
        return "rpc error: code = %s desc = %s"
                .formatted(
                        CaseFormat.UPPER_UNDERSCORE.to(
                                CaseFormat.UPPER_CAMEL, status.getCode().name()),
                        status.getDescription());
    }

    public Status status() {
        return status;
    }

    public EtcdException exception() {
        return new EtcdException(status);
    }

    /** Throws this error if a condition holds. */
    public void throwIf(boolean condition) {
        if (condition) {
            throw exception();
        }
    }

    public boolean isCauseOf(Throwable failure) {
        return Objects.equals(
                status().getDescription(), Status.fromThrowable(failure).getDescription());
    }

    /** Returns a value that was looked up, or throws this error if it is missing. */
    public <T> T throwIfNull(@Nullable T value) {
        if (value == null) {
            throw exception();
        }
        return value;
    }
}

package io.flaredb.pd.server;

import io.flaredb.net.connect.PdRedirect;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.tso.TimestampsUnavailableException;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.util.concurrent.CompletionException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Maps the placement driver's exceptions to gRPC status codes. */
final class PdStatusMapper {
    private static final Logger LOG = LoggerFactory.getLogger(PdStatusMapper.class);

    private PdStatusMapper() {}

    static StatusRuntimeException of(Throwable e) {
        return switch (e) {
            case CompletionException wrapper when wrapper.getCause() != null ->
                    of(wrapper.getCause());
            case PlacementDriverException.NotLeader follower ->
                    PdRedirect.to(follower.leaderAddress(), String.valueOf(e.getMessage()));
            case PlacementDriverException rejected -> describe(statusOf(rejected), e);
            case TimestampsUnavailableException unavailable -> describe(Status.UNAVAILABLE, e);
            case IllegalArgumentException invalid -> describe(Status.INVALID_ARGUMENT, e);
            case StatusRuntimeException mapped -> mapped.getStatus().asRuntimeException();
            default -> {
                LOG.error("request failed with an unexpected exception", e);
                yield Status.INTERNAL
                        .withDescription(e.toString())
                        .withCause(e)
                        .asRuntimeException();
            }
        };
    }

    private static StatusRuntimeException describe(Status status, Throwable cause) {
        return status.withDescription(cause.getMessage()).withCause(cause).asRuntimeException();
    }

    private static Status statusOf(PlacementDriverException rejected) {
        return switch (rejected) {
            case PlacementDriverException.InvalidRequest invalid -> Status.INVALID_ARGUMENT;
            case PlacementDriverException.WrongCluster wrong -> Status.FAILED_PRECONDITION;
            case PlacementDriverException.AddressTaken taken -> Status.ALREADY_EXISTS;
            case PlacementDriverException.MembershipRejected members -> Status.FAILED_PRECONDITION;
            case PlacementDriverException.FailedPrecondition state -> Status.FAILED_PRECONDITION;
            case PlacementDriverException.NotFound missing -> Status.NOT_FOUND;
            case PlacementDriverException.NotLeader follower -> Status.UNAVAILABLE;
            case PlacementDriverException.Unavailable unavailable -> Status.UNAVAILABLE;
        };
    }
}

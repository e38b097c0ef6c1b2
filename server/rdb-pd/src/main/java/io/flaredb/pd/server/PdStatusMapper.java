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
            default -> status(e).asRuntimeException();
        };
    }

    private static Status status(Throwable e) {
        return switch (e) {
            case PlacementDriverException rejected ->
                    statusOf(rejected).withDescription(e.getMessage()).withCause(e);
            case TimestampsUnavailableException unavailable ->
                    Status.UNAVAILABLE.withDescription(unavailable.getMessage()).withCause(e);
            case IllegalArgumentException invalid ->
                    Status.INVALID_ARGUMENT.withDescription(invalid.getMessage()).withCause(e);
            case StatusRuntimeException mapped -> mapped.getStatus();
            default -> {
                LOG.error("request failed with an unexpected exception", e);
                yield Status.INTERNAL.withDescription(e.toString()).withCause(e);
            }
        };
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

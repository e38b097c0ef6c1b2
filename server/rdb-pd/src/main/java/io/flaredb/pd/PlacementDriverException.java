package io.flaredb.pd;

import io.flaredb.proto.limit.ClusterLimits;
import org.jspecify.annotations.Nullable;

/**
 * Thrown when the placement driver rejects a request. The message is a single line for the
 * operator.
 */
public abstract sealed class PlacementDriverException extends RuntimeException {

    private PlacementDriverException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }

    /** The request is invalid; retrying it cannot succeed. */
    public static final class InvalidRequest extends PlacementDriverException {

        public InvalidRequest(String message) {
            super(message, null);
        }

        /** Returns an unsigned number, or throws if it is outside of inclusive bounds. */
        public static long checkBetween(String name, long value, long min, long max) {
            String problem = ClusterLimits.rangeProblem(name, value, min, max);
            if (problem != null) {
                throw new InvalidRequest(problem);
            }
            return value;
        }
    }

    /**
     * The request or the store's data directory belongs to another cluster, or contradicts this
     * cluster's history.
     */
    public static final class WrongCluster extends PlacementDriverException {

        public WrongCluster(String message) {
            super(message, null);
        }
    }

    /**
     * The address is registered to another store that may still be running, or the calling store
     * has been replaced or removed.
     */
    public static final class AddressTaken extends PlacementDriverException {

        public AddressTaken(String message) {
            super(message, null);
        }
    }

    /** The cluster's current state does not allow the request. Nothing was changed. */
    public static final class FailedPrecondition extends PlacementDriverException {
        public FailedPrecondition(String message) {
            super(message, null);
        }
    }

    /** The store, region, user, role, grant or token does not exist. */
    public static final class NotFound extends PlacementDriverException {

        public NotFound(String message) {
            super(message, null);
        }
    }

    /** A member cannot be added, removed or made the leader. The voters have not changed. */
    public static final class MembershipRejected extends PlacementDriverException {

        public MembershipRejected(String message) {
            super(message, null);
        }
    }

    /** This server is not the leader of the placement driver. The request had no effect. */
    public static final class NotLeader extends PlacementDriverException {

        private final String leaderAddress;

        public NotLeader(String leaderAddress, String message) {
            super(message, null);
            this.leaderAddress = leaderAddress;
        }

        /** Returns the leader's "host:port", or an empty string if it is unknown. */
        public String leaderAddress() {
            return leaderAddress;
        }
    }

    /**
     * The change could not be written, and its outcome is unknown. Every request is safe to retry.
     */
    public static final class Unavailable extends PlacementDriverException {

        public Unavailable(RuntimeException cause) {
            super("the placement driver cannot write: " + cause.getMessage(), cause);
        }
    }
}

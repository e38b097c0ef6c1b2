package io.flaredb.pd;

import org.jspecify.annotations.Nullable;

/**
 * Thrown when the placement driver rejects a request. The message is a single line for the
 * operator.
 */
public abstract sealed class PlacementDriverException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private PlacementDriverException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }

    /** The request is invalid; retrying it cannot succeed. */
    public static final class InvalidRequest extends PlacementDriverException {
        private static final long serialVersionUID = 1L;

        public InvalidRequest(String message) {
            super(message, null);
        }
    }

    /**
     * The request or the store's data directory belongs to another cluster, or contradicts this
     * cluster's history.
     */
    public static final class WrongCluster extends PlacementDriverException {
        private static final long serialVersionUID = 1L;

        public WrongCluster(String message) {
            super(message, null);
        }
    }

    /** The stores of a new cluster requested different initial regions. */
    public static final class BootstrapMismatch extends PlacementDriverException {
        private static final long serialVersionUID = 1L;

        public BootstrapMismatch(String message) {
            super(message, null);
        }
    }

    /**
     * The address is registered to another store that may still be running, or the calling store
     * has been replaced or removed.
     */
    public static final class AddressTaken extends PlacementDriverException {
        private static final long serialVersionUID = 1L;

        public AddressTaken(String message) {
            super(message, null);
        }
    }

    /** The store cannot be removed because it may still be running or is still needed. */
    public static final class StoreInUse extends PlacementDriverException {
        private static final long serialVersionUID = 1L;

        public StoreInUse(String message) {
            super(message, null);
        }
    }

    /** An unsafe recovery cannot start in the cluster's current state. Nothing was changed. */
    public static final class RecoveryRejected extends PlacementDriverException {
        private static final long serialVersionUID = 1L;

        public RecoveryRejected(String message) {
            super(message, null);
        }
    }

    /** The change needs more usable stores than the cluster has. */
    public static final class NotEnoughStores extends PlacementDriverException {
        private static final long serialVersionUID = 1L;

        public NotEnoughStores(String message) {
            super(message, null);
        }
    }

    /** The cluster version is too high for the calling node. */
    public static final class VersionMismatch extends PlacementDriverException {
        private static final long serialVersionUID = 1L;

        public VersionMismatch(String message) {
            super(message, null);
        }
    }

    /** A name in the access policy is taken, or the policy is full. Nothing was changed. */
    public static final class PolicyRejected extends PlacementDriverException {
        private static final long serialVersionUID = 1L;

        public PolicyRejected(String message) {
            super(message, null);
        }
    }

    /** The store, region, user, role, grant or token does not exist. */
    public static final class NotFound extends PlacementDriverException {
        private static final long serialVersionUID = 1L;

        public NotFound(String message) {
            super(message, null);
        }
    }

    /** A member cannot be added, removed or made the leader. The voters have not changed. */
    public static final class MembershipRejected extends PlacementDriverException {
        private static final long serialVersionUID = 1L;

        public MembershipRejected(String message) {
            super(message, null);
        }
    }

    /** This server is not the leader of the placement driver. The request had no effect. */
    public static final class NotLeader extends PlacementDriverException {
        private static final long serialVersionUID = 1L;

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
        private static final long serialVersionUID = 1L;

        public Unavailable(RuntimeException cause) {
            super("the placement driver cannot write: " + cause.getMessage(), cause);
        }
    }
}

package io.flaredb.rpc.version;

/**
 * A log command, stored format or RPC that older nodes do not understand. A node may use a feature
 * only if it is enabled at the cluster version, but must always be able to read and serve it.
 *
 * <p>Check the gate where a decision is made, never where a log entry is applied. Replicas learn a
 * new cluster version at different times, and would apply the same entry differently.
 */
public enum ClusterFeature {
    /** The placement driver stores users and roles. */
    USERS_AND_ROLES(2, "users and roles"),
    /** Log commands and deduplication records name the user that owns a session. */
    SESSION_OWNERS(2, "per-user sessions"),
    /** The log commands, stored formats and RPCs of TTLs, leases and watches. */
    EXPIRY_AND_WATCH(3, "TTLs, leases and watches");

    private final int since;
    private final String description;

    ClusterFeature(int since, String description) {
        this.since = since;
        this.description = description;
    }

    /** Returns the lowest cluster version at which the feature is enabled. */
    public int since() {
        return since;
    }

    public boolean isEnabledAt(int clusterVersion) {
        return clusterVersion >= since;
    }

    /** Returns the error message for a request that needs the feature while it is disabled. */
    public String disabledMessage(int clusterVersion) {
        return "cannot use %s at cluster version %d; version %d is required, so upgrade the nodes that 'flaredb status' lists"
                .formatted(description, clusterVersion, since);
    }
}

package io.flaredb.pd.metadata;

import io.flaredb.proto.auth.AccessPolicy;
import java.util.ArrayList;
import java.util.List;

/**
 * The replicated users and roles.
 *
 * @param requestIds the request IDs of the latest changes, oldest first
 */
public record PolicyState(AccessPolicy policy, List<Long> requestIds) {
    /** The state of a cluster that has never had a user or a role. */
    public static final PolicyState EMPTY =
            new PolicyState(AccessPolicy.getDefaultInstance(), List.of());

    private static final int MAX_REQUEST_IDS = 1_024;

    public PolicyState {
        requestIds = List.copyOf(requestIds);
    }

    /** Returns whether a request is a retry of one of the latest changes. */
    public boolean hasApplied(long requestId) {
        return requestId != 0 && requestIds.contains(requestId);
    }

    /** Returns the state after a change. */
    public PolicyState with(AccessPolicy changed, long requestId) {
        List<Long> ids = new ArrayList<>(requestIds);
        ids.add(requestId);
        return new PolicyState(
                changed, ids.subList(Math.max(0, ids.size() - MAX_REQUEST_IDS), ids.size()));
    }
}

package io.flaredb.storage.meta;

import java.util.UUID;

/**
 * Identifies the owner of a data directory. A field never changes after it is assigned.
 *
 * @param role the kind of process
 * @param uuid generated when the directory is created
 * @param clusterId unsigned; 0 if not yet assigned
 * @param storeId the store ID, or a placement driver's member ID; unsigned; 0 if not yet assigned
 */
public record StoreIdentity(ProcessRole role, UUID uuid, long clusterId, long storeId) {
    /** Returns whether {@code next} differs from this identity only in unassigned fields. */
    public boolean canChangeTo(StoreIdentity next) {
        return role == next.role
                && uuid.equals(next.uuid)
                && (clusterId == 0 || clusterId == next.clusterId)
                && (storeId == 0 || storeId == next.storeId);
    }
}

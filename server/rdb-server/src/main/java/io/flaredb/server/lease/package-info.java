/**
 * Connects keys to their leases, which may be in other regions.
 *
 * <ol>
 *   <li>Before a leader attaches a key, it makes the lease list a range around the key ({@link
 *       io.flaredb.server.lease.AttachmentChecker}).
 *   <li>When the lease has ended, its leader asks the regions of those ranges to delete the keys
 *       ({@link io.flaredb.server.lease.LeaseReleaser}).
 *   <li>Their leaders find the keys in the store's index ({@link
 *       io.flaredb.server.lease.LeaseKeyDeleter}).
 * </ol>
 *
 * <p>The heap holds only work in progress. The end of a lease is irreversible, so a former leader
 * cannot delete a key too early.
 */
@NullMarked
package io.flaredb.server.lease;

import org.jspecify.annotations.NullMarked;

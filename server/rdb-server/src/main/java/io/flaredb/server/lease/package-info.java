/**
 * Connects keys to their leases, which may be in other regions. A region's leader checks a lease
 * before it attaches a key, and deletes the keys of the leases that have ended.
 *
 * <p>Nothing here is replicated. A new leader rebuilds this state from the region's expiry index.
 * The end of a lease is irreversible, so a former leader cannot delete a key too early.
 */
@NullMarked
package io.flaredb.server.lease;

import org.jspecify.annotations.NullMarked;

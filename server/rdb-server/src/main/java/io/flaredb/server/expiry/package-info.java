/**
 * Expiry on the leader: tracks the nearest deadlines of keys and leases, and proposes the log
 * entries that delete them.
 *
 * <p>Nothing here is replicated or decides an outcome. Every replica checks each deadline again
 * when it applies the entry.
 */
@NullMarked
package io.flaredb.server.expiry;

import org.jspecify.annotations.NullMarked;

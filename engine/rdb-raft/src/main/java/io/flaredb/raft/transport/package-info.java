/**
 * The Raft transport between stores. All groups share three connections per destination store: one
 * for entries, one for snapshots, and one for heartbeats, votes and other control messages.
 *
 * <p>Network threads only parse and dispatch frames; they never block.
 */
@NullMarked
package io.flaredb.raft.transport;

import org.jspecify.annotations.NullMarked;

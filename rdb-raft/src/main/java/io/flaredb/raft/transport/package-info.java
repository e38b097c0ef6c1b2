/**
 * The Raft transport between stores. All groups share two gRPC streams per destination store: one
 * for entries and one for heartbeats and votes.
 *
 * <p>Network threads only parse and dispatch frames; they never block.
 */
@NullMarked
package io.flaredb.raft.transport;

import org.jspecify.annotations.NullMarked;

/**
 * The Raft log: each region's entries and hard state, independent of how they are stored.
 *
 * <p>{@link io.flaredb.storage.raftlog.RaftLog} is the API for the replication layer. It delegates
 * to a {@link io.flaredb.storage.raftlog.RaftLogStore}, which a subpackage implements. Writes run
 * on the caller's thread, and any thread may read.
 */
@NullMarked
package io.flaredb.storage.raftlog;

import org.jspecify.annotations.NullMarked;

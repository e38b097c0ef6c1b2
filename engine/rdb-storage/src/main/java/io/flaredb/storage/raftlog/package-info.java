/**
 * The Raft log: each region's entries and hard state, in the column families {@code raft_log} and
 * {@code raft_state} of a dedicated RocksDB instance.
 *
 * <p>{@link io.flaredb.storage.raftlog.RaftLog} is the API for the replication layer. It delegates
 * to a {@link io.flaredb.storage.raftlog.RaftLogStore}. Writes run on the caller's thread, and any
 * thread may read. The thread {@code raft-log-reclaim} compacts deleted entries when disk space is
 * low.
 */
@NullMarked
package io.flaredb.storage.raftlog;

import org.jspecify.annotations.NullMarked;

/**
 * The default Raft log engine: the column families {@code raft_log} and {@code raft_state} in a
 * dedicated RocksDB instance.
 *
 * <p>Writes and fsyncs run on the caller's thread. The thread {@code raft-log-reclaim} compacts
 * deleted entries when disk space is low.
 */
@NullMarked
package io.flaredb.storage.raftlog.rocksdb;

import org.jspecify.annotations.NullMarked;

/** The fuzz target for the RocksDB Raft log, which needs package-private write access. */
@NullMarked
package io.flaredb.storage.raftlog;

import org.jspecify.annotations.NullMarked;

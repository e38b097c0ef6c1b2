/**
 * The data directory and the disk it is on: locking, free space and group commit.
 *
 * <p>This package does not depend on RocksDB or on the Raft log. It starts no threads, and its
 * classes may be used from any thread.
 */
@NullMarked
package io.flaredb.storage.datadir;

import org.jspecify.annotations.NullMarked;

/**
 * The Raft log engine {@code segments}: the entries and hard states of all regions in preallocated,
 * recycled segment files.
 *
 * <p>Writes run on the caller's thread under the log's lock, and any thread may read.
 */
@NullMarked
package io.flaredb.storage.raftlog.segment;

import org.jspecify.annotations.NullMarked;

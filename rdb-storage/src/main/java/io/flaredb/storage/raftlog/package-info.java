/**
 * Durable storage for the Raft log entries and the hard state of every region in a store.
 *
 * <p>One thread at a time modifies the log of a region. Any thread may read it.
 */
@NullMarked
package io.flaredb.storage.raftlog;

import org.jspecify.annotations.NullMarked;

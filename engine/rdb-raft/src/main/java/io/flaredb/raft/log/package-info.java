/**
 * Adapters that store JRaft's log entries and hard state (term and vote) in the storage engine's
 * Raft log.
 *
 * <p>A group's log queue performs the appends. Replication and apply threads read entries
 * concurrently.
 */
@NullMarked
package io.flaredb.raft.log;

import org.jspecify.annotations.NullMarked;

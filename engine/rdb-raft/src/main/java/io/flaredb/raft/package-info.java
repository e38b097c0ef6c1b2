/**
 * Raft replication with one group per region. This package holds the value types, options,
 * exceptions and callback interfaces that the subpackages and their callers share.
 *
 * <p>Start at {@link io.flaredb.raft.group.JRaftHost}, which runs the groups of one store. A caller
 * implements {@link io.flaredb.raft.StateMachine} and proposes entries through {@link
 * io.flaredb.raft.group.RaftGroup}. The consensus algorithm is SOFAJRaft's; other modules do not
 * use its types.
 *
 * <p>Threads: all groups share the threads of {@link io.flaredb.raft.scheduler}. "The apply thread"
 * is the thread that is currently running a group's state machine queue.
 *
 * <p>TLS between stores and regions larger than a few hundred megabytes are untested. During a
 * RocksDB write stall, applying entries waits without a time limit.
 */
@NullMarked
package io.flaredb.raft;

import org.jspecify.annotations.NullMarked;

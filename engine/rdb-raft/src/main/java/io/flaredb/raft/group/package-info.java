/**
 * The lifecycle and operations of Raft groups: proposals, linearizable reads, configuration changes
 * and leadership transfer. This package connects a JRaft node to its log, snapshots, transport and
 * state machine.
 *
 * <p>{@link io.flaredb.raft.group.JRaftHost} and {@link io.flaredb.raft.group.RaftGroup} are
 * thread-safe. State machine callbacks run on the group's apply thread.
 */
@NullMarked
package io.flaredb.raft.group;

import org.jspecify.annotations.NullMarked;

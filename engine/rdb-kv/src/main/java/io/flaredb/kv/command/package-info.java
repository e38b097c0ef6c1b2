/**
 * The commands of the replicated state machine, their results and their encoding in the Raft log.
 *
 * <p>All types are immutable and safe to use from any thread.
 */
@NullMarked
package io.flaredb.kv.command;

import org.jspecify.annotations.NullMarked;

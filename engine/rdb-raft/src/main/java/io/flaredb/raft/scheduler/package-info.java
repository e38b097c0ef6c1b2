/**
 * The threads that run the queues of all Raft groups, and executors that batch work on them. The
 * threads belong to the process and are shared by all of its stores.
 */
@NullMarked
package io.flaredb.raft.scheduler;

import org.jspecify.annotations.NullMarked;

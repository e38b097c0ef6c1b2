/**
 * An implementation of the part of the LMAX Disruptor API that JRaft uses. Its queues run on the
 * shared {@link io.flaredb.raft.scheduler.RaftScheduler} instead of one thread per queue.
 *
 * <p>JRaft has no option to choose a queue implementation, so the build of rdb-jraft redirects its
 * Disruptor references to this package. Class names and method signatures must match the originals.
 * Only JRaft calls these classes.
 */
@NullMarked
package io.flaredb.raft.jraft.disruptor;

import org.jspecify.annotations.NullMarked;

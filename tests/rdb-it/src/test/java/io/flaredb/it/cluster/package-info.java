/**
 * Tests of multi-process clusters under server crashes, membership changes, clock jumps and network
 * partitions. {@link io.flaredb.it.process.ReplicatedCluster} manages the processes and is owned by
 * the test thread.
 */
@NullMarked
package io.flaredb.it.cluster;

import org.jspecify.annotations.NullMarked;

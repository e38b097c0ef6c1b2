/**
 * Fault injection tools and their self-tests: power loss, full, failing or corrupt disks, clock
 * jumps and network partitions. Each class documents its own thread safety.
 */
@NullMarked
package io.flaredb.it.fault;

import org.jspecify.annotations.NullMarked;

/**
 * Connects a region's Raft group to the key-value state machine, and computes the checksums for
 * consistency checks.
 *
 * <p>Entries are applied on the region's apply thread. Each checksum runs on a thread of its own.
 */
@NullMarked
package io.flaredb.server.apply;

import org.jspecify.annotations.NullMarked;

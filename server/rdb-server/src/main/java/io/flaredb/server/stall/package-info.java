/**
 * Detects that a store cannot serve clients although its Raft heartbeats continue, and moves its
 * leaders to other stores.
 */
@NullMarked
package io.flaredb.server.stall;

import org.jspecify.annotations.NullMarked;

/**
 * Process-wide JRaft integration: thread pools, timers, and the encoding of group and peer IDs.
 *
 * <p>This code depends on JRaft internals. {@code JRaftCompatibilityTest} verifies those
 * assumptions and must pass after every JRaft upgrade. All classes are thread-safe.
 */
@NullMarked
package io.flaredb.raft.jraft;

import org.jspecify.annotations.NullMarked;

/**
 * A test double of the Raft groups. It reproduces the behavior of SOFAJRaft that a store can
 * observe, on the real storage engine.
 */
@NullMarked
package io.flaredb.it.simulation.raft;

import org.jspecify.annotations.NullMarked;

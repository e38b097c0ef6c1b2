/**
 * The deterministic state machine that applies a region's Raft log to the storage engine and
 * reports the resulting changes to an observer.
 *
 * <p>It uses no clock, randomness or network, so every replica reaches the same state and results.
 * One thread at a time applies the log of a region.
 */
@NullMarked
package io.flaredb.kv.apply;

import org.jspecify.annotations.NullMarked;

/**
 * What the leader knows from the heartbeats of stores and regions in its term. All classes are
 * thread-safe.
 */
@NullMarked
package io.flaredb.pd.heartbeat;

import org.jspecify.annotations.NullMarked;

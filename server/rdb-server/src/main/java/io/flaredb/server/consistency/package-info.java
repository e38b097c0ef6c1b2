/**
 * Compares each replica with the other replicas of its region in the background, and rebuilds one
 * that differs from the majority. The control loop owns the state.
 */
@NullMarked
package io.flaredb.server.consistency;

import org.jspecify.annotations.NullMarked;

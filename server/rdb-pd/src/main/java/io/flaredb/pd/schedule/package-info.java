/**
 * The schedulers, which decide where replicas and leaders belong. {@link
 * io.flaredb.pd.schedule.Schedulers#plan} is a pure function from a cluster snapshot to steps. The
 * package uses no clock, no I/O and no randomness, so a simulation can drive it.
 */
@NullMarked
package io.flaredb.pd.schedule;

import org.jspecify.annotations.NullMarked;

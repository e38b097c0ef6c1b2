/**
 * Runs the schedulers on the placement driver's leader, and executes their steps through the
 * responses to region heartbeats. It also serves the requests that control the schedulers.
 */
@NullMarked
package io.flaredb.pd.execution;

import org.jspecify.annotations.NullMarked;

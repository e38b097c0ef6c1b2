/**
 * The readiness, condition and call metrics that the servers share with the process that runs them.
 * All classes are thread-safe.
 */
@NullMarked
package io.flaredb.rpc.monitor;

import org.jspecify.annotations.NullMarked;

/**
 * Readiness and call metrics that the servers report to the process that runs them. All classes are
 * thread-safe.
 */
@NullMarked
package io.flaredb.rpc.monitor;

import org.jspecify.annotations.NullMarked;

/**
 * Region time, on which the deadlines of keys and leases are based. It is unrelated to wall clocks,
 * and never advances faster than real time.
 *
 * <p>All classes are thread-safe.
 */
@NullMarked
package io.flaredb.server.clock;

import org.jspecify.annotations.NullMarked;

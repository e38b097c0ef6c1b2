/**
 * Deadlines, timers, futures and the congestion window, with which clients and stores pace their
 * requests. All classes are thread-safe.
 */
@NullMarked
package io.flaredb.net.flow;

import org.jspecify.annotations.NullMarked;

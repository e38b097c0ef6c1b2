/**
 * Busy polling: an idle thread spins briefly before it blocks, which trades CPU time for latency.
 * Each poller belongs to the thread that waits with it.
 */
@NullMarked
package io.flaredb.rpc.poll;

import org.jspecify.annotations.NullMarked;

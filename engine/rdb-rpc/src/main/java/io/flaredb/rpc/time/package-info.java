/** The clocks, threads and timers of a server. Tests and the simulation replace them. */
@NullMarked
package io.flaredb.rpc.time;

import org.jspecify.annotations.NullMarked;

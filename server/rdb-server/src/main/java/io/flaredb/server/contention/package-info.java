/**
 * The order in which a leader serves requests that compete for keys. {@link
 * io.flaredb.server.contention.RegionWaitQueue} has the rules. They affect only fairness: the state
 * machine enforces the locks.
 */
@NullMarked
package io.flaredb.server.contention;

import org.jspecify.annotations.NullMarked;

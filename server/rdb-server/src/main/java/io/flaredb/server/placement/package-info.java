/**
 * Clients for the placement driver (PD) and for the administration service of other stores, and the
 * cache of store addresses.
 *
 * <p>The clients are thread-safe and block the calling thread. Event loops must not call them.
 */
@NullMarked
package io.flaredb.server.placement;

import org.jspecify.annotations.NullMarked;

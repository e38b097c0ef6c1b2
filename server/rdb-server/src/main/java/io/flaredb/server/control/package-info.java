/** The event loop that owns a store's control state, and the coroutines that run its procedures. */
@NullMarked
package io.flaredb.server.control;

import org.jspecify.annotations.NullMarked;

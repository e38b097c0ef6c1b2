/**
 * The event loop that owns a store's control state, and the base class of the state machines that
 * run on it.
 */
@NullMarked
package io.flaredb.server.control;

import org.jspecify.annotations.NullMarked;

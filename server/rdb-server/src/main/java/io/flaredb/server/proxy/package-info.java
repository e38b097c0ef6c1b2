/**
 * Routes the key-value requests that name no region, so that any store serves any request. The
 * store acts as a client of its own cluster, with the Java client's route cache, retries and
 * sessions.
 *
 * <p>A request starts on an event loop of the server and continues on the client's event loops and
 * timer. Nothing here may block.
 */
@NullMarked
package io.flaredb.server.proxy;

import org.jspecify.annotations.NullMarked;

/**
 * Assembles a {@link io.flaredb.client.FlareDb} from a backend and the blocking and asynchronous
 * clients. Internal API, used only by the static factory methods of {@code FlareDb}.
 *
 * <p>All code runs on the caller's thread.
 */
@NullMarked
package io.flaredb.client.internal.factory;

import org.jspecify.annotations.NullMarked;

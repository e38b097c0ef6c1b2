/**
 * The blocking interfaces, implemented by waiting for the futures of {@link
 * io.flaredb.client.operation}. Internal API.
 *
 * <p>All code runs on the caller's thread.
 */
@NullMarked
package io.flaredb.client.blocking;

import org.jspecify.annotations.NullMarked;

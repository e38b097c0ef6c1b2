/**
 * The blocking interfaces, implemented by waiting for the futures of {@link
 * io.flaredb.client.internal.operation}. Internal API.
 *
 * <p>All code runs on the caller's thread.
 */
@NullMarked
package io.flaredb.client.internal.blocking;

import org.jspecify.annotations.NullMarked;

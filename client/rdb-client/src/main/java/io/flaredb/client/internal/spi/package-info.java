/**
 * The interface between the client's operations and a {@link
 * io.flaredb.client.internal.spi.Backend}, which is either a remote cluster or an embedded store.
 * Only FlareDB's own modules may use it; applications use {@link io.flaredb.client}.
 *
 * <p>Implementations are thread-safe and may complete futures on any thread.
 */
@NullMarked
package io.flaredb.client.internal.spi;

import org.jspecify.annotations.NullMarked;

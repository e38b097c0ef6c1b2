/**
 * Maps keys to regions and chooses the store for each request. Internal API.
 *
 * <p>All classes are thread-safe. A cache lookup takes no lock. Updates run on event loops and must
 * not block.
 */
@NullMarked
package io.flaredb.client.internal.routing;

import org.jspecify.annotations.NullMarked;

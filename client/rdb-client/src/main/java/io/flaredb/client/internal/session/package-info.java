/**
 * Allocates the request IDs with which regions deduplicate retried writes. Internal API.
 *
 * <p>All classes are thread-safe and have no threads of their own.
 */
@NullMarked
package io.flaredb.client.internal.session;

import org.jspecify.annotations.NullMarked;

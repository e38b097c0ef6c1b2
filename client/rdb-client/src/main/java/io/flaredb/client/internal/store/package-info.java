/**
 * The client with which a store calls its own cluster. {@link
 * io.flaredb.client.internal.store.ClusterClient} is the only entry point for the server. Nothing
 * here may block.
 */
@NullMarked
package io.flaredb.client.internal.store;

import org.jspecify.annotations.NullMarked;

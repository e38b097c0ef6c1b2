/**
 * Store and region metadata in the {@code raft_state} column family: the store's identity, region
 * descriptors and apply state.
 *
 * <p>The metadata cache is updated by the thread that wrote the change. Any thread may read it.
 */
@NullMarked
package io.flaredb.storage.meta;

import org.jspecify.annotations.NullMarked;

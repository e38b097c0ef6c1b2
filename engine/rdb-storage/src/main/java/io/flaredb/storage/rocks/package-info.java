/**
 * The RocksDB instance that holds the data of a store: options, native resources, write stalls and
 * the physical form of range deletions.
 *
 * <p>The store is thread-safe until it is closed. A cursor is confined to the thread that opened
 * it.
 */
@NullMarked
package io.flaredb.storage.rocks;

import org.jspecify.annotations.NullMarked;

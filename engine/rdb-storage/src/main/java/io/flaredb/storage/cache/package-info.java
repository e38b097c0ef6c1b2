/**
 * The row cache: an off-heap cache of small key-value entries in front of RocksDB.
 *
 * <p>The cache is thread-safe, and its readers never block.
 */
@NullMarked
package io.flaredb.storage.cache;

import org.jspecify.annotations.NullMarked;

/**
 * Point-in-time views of a region's replicated column families: SST export for snapshots, and
 * checksums for consistency checks.
 *
 * <p>Both run on the caller's thread and read from one RocksDB snapshot.
 */
@NullMarked
package io.flaredb.storage.snapshot;

import org.jspecify.annotations.NullMarked;

/**
 * Stores the changes of watched regions in RocksDB, on every replica and within the limits of its
 * store. The apply threads append, and the {@code history-retention} thread trims.
 */
@NullMarked
package io.flaredb.server.history;

import org.jspecify.annotations.NullMarked;

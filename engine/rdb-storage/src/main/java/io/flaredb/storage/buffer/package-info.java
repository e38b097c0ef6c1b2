/**
 * The write buffer: an in-memory hash table that absorbs applied writes and drains them to RocksDB
 * in key order.
 *
 * <p>Any thread may read and write. A background thread drains the buffer when it is full, and a
 * reader that needs key order drains it on its own thread.
 */
@NullMarked
package io.flaredb.storage.buffer;

import org.jspecify.annotations.NullMarked;
